import NIOCore

/// What a sample of at most 2,048 bytes says about how a block compresses; pure.
///
/// The *skew* of some bytes is the number of equal pairs among them, as a multiple of the n(n − 1) ÷ 512 that n random
/// bytes have. Long repeats of random bytes are not seen. Source: docs/protocol/blocks.md, "Codecs".
struct BlockSample {
    private static let runBytes = 64
    private static let runs = 32
    /// Bytes up to this skew count as random.
    private static let randomSkewMax = 1.5
    /// Planes of a width are chosen if their mean skew is this many times that of half the width.
    private static let planeGainMin = 1.25

    /// Whether the bytes are spread as evenly as random ones: compressed media, archives, ciphertext.
    private(set) var looksRandom = false
    /// The bytes of each value, if the block looks like an array of numbers with a random low byte; otherwise nil.
    private(set) var planeWidth: Int?

    init(_ block: ByteBuffer) {
        // There is one histogram for each position modulo 8. Adding two of them gives one of half the width.
        var counts = [Int32](repeating: 0, count: 8 * 256)
        unsafe block.withUnsafeReadableBytes { bytes in
            for run in Self.sampledRuns(of: bytes.count) {
                for index in run { counts[index % 8 * 256 + Int(unsafe bytes[index])] += 1 }
            }
        }
        var wider: (width: Int, skew: Double)?
        for width in [8, 4, 2, 1] {
            if width < 8 {
                for index in 0..<width * 256 { counts[index] += counts[index + width * 256] }
            }
            let skews = (0..<width).map { Self.skew(of: counts[$0 * 256..<($0 + 1) * 256]) }
            let mean = skews.reduce(0, +) / Double(width)
            if let wider, self.planeWidth == nil, wider.skew >= mean * Self.planeGainMin {
                self.planeWidth = wider.width
            }
            let hasRandomPlane = skews.contains { $0 <= Self.randomSkewMax }
            wider = hasRandomPlane ? (width, mean) : nil
            self.looksRandom = hasRandomPlane
        }
        // The histograms of a shorter block say too little.
        if block.readableBytes < Self.runs * Self.runBytes { self.planeWidth = nil }
    }

    /// Whether a word of 8 bytes occurs twice in the sample; planes would tear such repeats apart.
    static func hasRepeats(_ block: ByteBuffer) -> Bool {
        var seen = [UInt64](repeating: 0, count: 1 << 10)
        for run in Self.sampledRuns(of: block.readableBytes) {
            for index in stride(from: run.lowerBound, to: run.upperBound, by: 8) {
                guard let word: UInt64 = block.getInteger(at: block.readerIndex + index) else { break }
                let slot = Int((word &* 0x9E37_79B9_7F4A_7C15) >> 54)
                if seen[slot] == word { return true }
                seen[slot] = word
            }
        }
        return false
    }

    /// The sampled ranges of a block of this many bytes.
    private static func sampledRuns(of count: Int) -> some Sequence<Range<Int>> {
        stride(from: 0, to: count, by: max(Self.runBytes, count / Self.runs)).lazy.map {
            $0..<min($0 + Self.runBytes, count)
        }
    }

    private static func skew(of histogram: ArraySlice<Int32>) -> Double {
        var count: Int32 = 0
        var twicePairs: Int32 = 0
        for equal in histogram {
            count &+= equal
            twicePairs &+= equal &* (equal &- 1)
        }
        return count < 2 ? 0 : Double(twicePairs) * 256 / Double(count * (count - 1))
    }
}
