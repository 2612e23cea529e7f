import NIOCore
import TestSupport
import Testing

@testable import Wire

struct ChecksumTests {
    @Test("CRC-32C gives its published check values")
    func checkValues() {
        #expect(CRC32C.checksum(of: Array("123456789".utf8)) == 0xe306_9283)
        #expect(CRC32C.checksum(of: [UInt8](repeating: 0, count: 32)) == 0x8a91_36aa)
        #expect(CRC32C.checksum(of: [UInt8](repeating: 0xff, count: 32)) == 0x62a8_ab43)
        #expect(CRC32C.checksum(of: [UInt8](0..<32)) == 0x46dd_794e)
        #expect(CRC32C.checksum(of: [UInt8]()) == 0)
    }

    @Test("CRC-32C equals its definition bit by bit, at every length and alignment", arguments: 0..<40)
    func table(length: Int) {
        var random = SplitMix64(seed: UInt64(length))
        for offset in 0..<9 {
            var buffer = random.bytes(length + offset)
            buffer.moveReaderIndex(forwardBy: offset)
            let bytes = Array(buffer.readableBytesView)
            let expected = ~bytes.reduce(UInt32.max) { sum, byte in
                (0..<8).reduce(sum ^ UInt32(byte)) { sum, _ in (sum >> 1) ^ (sum & 1) * 0x82f6_3b78 }
            }
            #expect(CRC32C.checksum(of: buffer) == expected)
        }
    }

    @Test(
        "It also does where the library computes several lanes at once",
        .slow,
        arguments: [3_071, 3_072, 3_073, 6_143, 6_144, 6_161, 65_536, 131_072]
    )
    func lanes(length: Int) { self.table(length: length) }

    @Test("A checksum computed piece by piece is that of the whole", arguments: UInt64(0)..<32)
    func pieces(seed: UInt64) {
        var random = SplitMix64(seed: seed)
        let whole = random.bytes(5_000)
        var rest = whole
        var checksum = CRC32C()
        while rest.readableBytes > 0 {
            let length = Int.random(in: 0...rest.readableBytes, using: &random)
            guard let piece = rest.readSlice(length: length) else { return }
            checksum.update(piece)
        }
        #expect(checksum.value == CRC32C.checksum(of: whole))
    }
}
