import CChecksum
import S3Protocol
import Testing

/// CRC-64/NVME: the implementations with carry-less multiplication and with tables.
struct CRC64NVMETests {
    private static let bytes: [UInt8] = {
        var state: UInt32 = 1
        return (0..<1_200).map { _ in
            state = state &* 1_664_525 &+ 1_013_904_223
            return UInt8(truncatingIfNeeded: state >> 24)
        }
    }()

    private static func checksum(_ range: Range<Int>, from start: UInt64 = 0, byTables: Bool = false) -> UInt64 {
        unsafe Self.bytes[range].withUnsafeBufferPointer { piece in
            unsafe byTables
                ? triolet_crc64nvme_table(start, piece.baseAddress, piece.count)
                : triolet_crc64nvme(start, piece.baseAddress, piece.count)
        }
    }

    @Test("Both implementations return the standard's check value")
    func checkValue() {
        let digits = Array("123456789".utf8)
        #expect(unsafe triolet_crc64nvme(0, digits, digits.count) == 0xAE8B_1486_0A79_9888)
        #expect(unsafe triolet_crc64nvme_table(0, digits, digits.count) == 0xAE8B_1486_0A79_9888)
        #expect(unsafe triolet_crc64nvme(0, digits, 0) == 0)
    }

    @Test("Both implementations match the definition at every length", arguments: [0, 1, 7, 8])
    func definition(offset: Int) {
        for length in 0..<200 {
            let range = offset..<(offset + length)
            let expected = CRCField.crc64nvme.checksum(of: Self.bytes[range])
            #expect(Self.checksum(range) == expected, "\(range)")
            #expect(Self.checksum(range, byTables: true) == expected, "\(range)")
        }
    }

    @Test("Both implementations agree at every alignment", arguments: 0..<17)
    func alignment(offset: Int) {
        for length in 0..<1_100 {
            let range = offset..<(offset + length)
            let expected = Self.checksum(range, byTables: true)
            #expect(Self.checksum(range) == expected, "\(range)")
        }
    }

    @Test("A checksum computed in two pieces equals that of the whole")
    func pieces() {
        let whole = Self.checksum(0..<1_200)
        for cut in 0...1_200 {
            let first = Self.checksum(0..<cut)
            #expect(Self.checksum(cut..<1_200, from: first) == whole, "\(cut)")
        }
    }
}
