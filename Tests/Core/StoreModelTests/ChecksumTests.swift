import StoreModel
import Testing

struct ChecksumTests {
    @Test("The algorithms have the numbers 1 to 10")
    func numbers() {
        #expect(
            Checksum.Algorithm.allCases.map {
                Checksum(algorithm: $0, value: [7], parts: 3).encoded
            } == (1...10).map { [$0, 0, 0, 0, 1, 7, 0, 3] }
        )
    }

    @Test("Other numbers are no algorithms", arguments: [0, 11, 255] as [UInt8])
    func unknown(number: UInt8) {
        #expect(throws: RecordError.unknownTag(number)) {
            try Checksum(decoding: [number, 0, 0, 0, 0, 0, 0])
        }
    }
}
