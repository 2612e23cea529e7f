import StoreModel
import Testing

/// Checksums by algorithms that release 0.1.0 does not know.
struct ChecksumTests {
    private static let later: [Checksum.Algorithm] = [
        .sha512, .md5, .xxhash64, .xxhash3, .xxhash128,
    ]

    @Test("Release 0.1.0 reads checksums by later algorithms as composite ones", arguments: later)
    func compatible(algorithm: Checksum.Algorithm) throws {
        for parts in [0, 1, UInt16(Limit.parts)] {
            let checksum = Checksum(algorithm: algorithm, value: [1, 2], parts: parts)
            let bytes = checksum.encoded
            // The checks of 0.1.0: a known number, and the length of the value.
            #expect((1...5).contains(bytes[0]) && bytes[1...6] == [0, 0, 0, 2, 1, 2])
            // The number that it shows after a dash.
            #expect(UInt16(bytes[7]) << 8 | UInt16(bytes[8]) > UInt16(Limit.parts))
            #expect(try Checksum(decoding: bytes) == checksum)
        }
    }

    @Test("Checksums by the algorithms of release 0.1.0 keep their encoding")
    func unchanged() {
        let first = Checksum.Algorithm.allCases.filter { !Self.later.contains($0) }
        #expect(
            first.map { Checksum(algorithm: $0, value: [7], parts: 3).encoded }
                == (1...5).map { [$0, 0, 0, 0, 1, 7, 0, 3] }
        )
    }

    @Test("Other numbers are no algorithms", arguments: [0, 6, 10, 255] as [UInt8])
    func unknown(number: UInt8) {
        for mark: UInt8 in [0, 0x80] {
            #expect(throws: RecordError.unknownTag(number)) {
                try Checksum(decoding: [number, 0, 0, 0, 0, mark, 0])
            }
        }
    }
}
