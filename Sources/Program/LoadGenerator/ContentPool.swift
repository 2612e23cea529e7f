import Wire

/// The content of all objects: slices of one pool, which is random or taken from a file.
///
/// The content follows from the key, so that readers can verify it without storing it.
struct ContentPool: Sendable {
    /// Size of the pool; a copy of its start follows, so that slices can wrap around.
    static let bytes = LoadSettings.contentBytesMax
    /// Longest slice.
    static let sliceBytesMax = 1 << 20

    private let pool: [UInt8]

    init(seed: UInt64) {
        var generator = SplitMix64(seed: seed)
        var pool: [UInt8] = []
        pool.reserveCapacity(Self.bytes + Self.sliceBytesMax)
        while pool.count < Self.bytes {
            var word = generator.next()
            for _ in 0..<8 {
                pool.append(UInt8(truncatingIfNeeded: word))
                word >>= 8
            }
        }
        pool.append(contentsOf: pool[..<Self.sliceBytesMax])
        self.pool = pool
    }

    /// Repeats `content` until the pool is full.
    ///
    /// - Precondition: `content` is not empty.
    init(repeating content: [UInt8]) {
        let pool = (0..<Self.bytes).map { content[$0 % content.count] }
        self.pool = pool + pool[..<Self.sliceBytesMax]
    }

    /// Passes the slices of a content to `use`, in order.
    func forEachSlice<Failure: Error>(
        of content: Content,
        _ use: (UnsafeRawBufferPointer) throws(Failure) -> Void
    ) throws(Failure) {
        for _ in 0..<content.repeats {
            var start = content.start
            var rest = content.size
            while rest > 0 {
                let count = Int(min(rest, UInt64(Self.sliceBytesMax)))
                try unsafe self.withSlice(start, count, use)
                start = (start + count) % Self.bytes
                rest -= UInt64(count)
            }
        }
    }

    private func withSlice<Failure: Error>(
        _ start: Int,
        _ count: Int,
        _ use: (UnsafeRawBufferPointer) throws(Failure) -> Void
    ) throws(Failure) {
        let result = unsafe self.pool.withUnsafeBytes { bytes in
            Result { () throws(Failure) in
                try unsafe use(UnsafeRawBufferPointer(rebasing: bytes[start..<(start + count)]))
            }
        }
        try result.get()
    }

    func checksum(of content: Content) -> UInt32 {
        var checksum = CRC32C()
        unsafe self.forEachSlice(of: content) { unsafe checksum.update($0) }
        return checksum.value
    }
}

/// The content of an object: a range of the pool, repeated for uploads with equal parts.
struct Content: Hashable, Sendable {
    /// Offset in the pool.
    let start: Int
    /// Bytes of one repetition.
    let size: UInt64
    var repeats = 1

    /// The content of the object with this key.
    init(key: String, size: UInt64) {
        self.start = Int(CRC32C.checksum(of: Array(key.utf8))) % ContentPool.bytes
        self.size = size
    }

    var bytes: UInt64 { self.size * UInt64(self.repeats) }
}

/// Pseudorandom number generator SplitMix64.
///
/// Source: Steele, Lea, Flood, "Fast Splittable Pseudorandom Number Generators", 2014.
package struct SplitMix64: RandomNumberGenerator {
    private var state: UInt64

    package init(seed: UInt64) { self.state = seed }

    package mutating func next() -> UInt64 {
        self.state &+= 0x9E37_79B9_7F4A_7C15
        var mixed = self.state
        mixed = (mixed ^ (mixed >> 30)) &* 0xBF58_476D_1CE4_E5B9
        mixed = (mixed ^ (mixed >> 27)) &* 0x94D0_49BB_1331_11EB
        return mixed ^ (mixed >> 31)
    }
}
