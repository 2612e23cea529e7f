package import NIOCore

extension ByteBuffer {
    /// Pseudorandom content, determined by the seed.
    package init(randomBytes count: Int, seed: UInt64) {
        var random = SplitMix64(seed: seed)
        self.init()
        // Tests draw hundreds of megabytes, for which `writeInteger` is too slow in a debug build.
        unsafe self.writeWithUnsafeMutableBytes(minimumWritableBytes: count + 8) { bytes in
            let words = unsafe bytes.bindMemory(to: UInt64.self)
            var index = 0
            while index * 8 < count {
                unsafe words[index] = random.next().byteSwapped
                index += 1
            }
            return count
        }
    }
}
