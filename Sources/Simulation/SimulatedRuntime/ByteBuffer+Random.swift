package import NIOCore
extension ByteBuffer {
    /// Pseudorandom content, determined by the seed.
    package init(randomBytes count: Int, seed: UInt64) {
        var random = SplitMix64(seed: seed)
        self.init()
        self.reserveCapacity(count + 8)
        while self.readableBytes < count { self.writeInteger(random.next()) }
        self.moveWriterIndex(to: count)
    }
}
