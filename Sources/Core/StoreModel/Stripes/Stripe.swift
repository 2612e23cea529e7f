/// The name of a stripe: consecutive data chunks of one run, and the parity computed from them.
///
/// A *place* is the position of a chunk in its stripe. The data chunks come first, and the parity chunks begin at the
/// place ``ErasureCode/data``. Source: docs/protocol/erasure-coding.md, "Names and locations".
package struct Stripe: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// The data chunk at place 0.
    package let first: ChunkName
    package let code: ErasureCode

    /// - Precondition: the place is below ``ErasureCode/width``.
    package func chunk(at place: Int) -> ChunkName {
        precondition((0..<self.code.width).contains(place), "The place is valid.")
        let isParity = place >= self.code.data
        return ChunkName(
            manifest: self.first.manifest,
            part: self.first.part | (isParity ? ChunkName.parityBit : 0),
            attempt: self.first.attempt,
            index: self.first.index &+ UInt32(isParity ? place - self.code.data : place)
        )
    }

    /// The names of all places in order, also of those that a short stripe leaves empty.
    package var chunks: [ChunkName] { (0..<self.code.width).map(self.chunk(at:)) }

    /// The next stripe of the same run.
    package var following: Stripe { self.chunk(at: 1).nextStripe(of: self.code) }

    package var parityPlaces: Range<Int> { self.code.data..<self.code.width }

    package static func < (left: Self, right: Self) -> Bool { left.first < right.first }

    package var description: String { "\(self.first)" }
}

/// A stripe with its number of data chunks, which the last stripe of a run needs to be complete.
package struct SizedStripe: Hashable, Sendable {
    package let stripe: Stripe
    /// The number of different chunks of the stripe that are enough to compute all others.
    package let dataChunks: Int

    package init(_ stripe: Stripe, dataChunks: Int) {
        precondition((1...stripe.code.data).contains(dataChunks), "The code has room for them.")
        self.stripe = stripe
        self.dataChunks = dataChunks
    }

    /// The places that have a chunk, in order.
    package var places: [Int] { Array(0..<self.dataChunks) + self.stripe.parityPlaces }

    package var chunks: [ChunkName] { self.places.map(self.stripe.chunk(at:)) }
}

/// The name of a coded chunk carries its code, so that a node finds its location without the manifest (rule E1).
extension ChunkName {
    /// The bit of ``part`` that marks a chunk of a stripe.
    static let codedBit: UInt16 = 1 << 14
    /// The bit of ``part`` that marks a parity chunk.
    static let parityBit: UInt16 = 1 << 15

    /// The number of the part of a multipart upload; 0 outside such uploads.
    package var partNumber: UInt16 { self.part & (Self.codedBit - 1) }

    package var isParity: Bool { self.part & Self.parityBit != 0 }

    /// The stripe of the chunk and its place in it; nil for a replicated chunk.
    package var coded: (stripe: Stripe, place: Int)? {
        guard self.part & Self.codedBit != 0, let code = ErasureCode(byte: UInt8(self.attempt >> 24)) else {
            return nil
        }
        let column = self.index % UInt32(code.data)
        guard !self.isParity || column < code.parity else { return nil }
        let first = ChunkName(
            manifest: self.manifest,
            part: self.part & ~Self.parityBit,
            attempt: self.attempt,
            index: self.index - column
        )
        return (Stripe(first: first, code: code), Int(column) + (self.isParity ? code.data : 0))
    }

    /// The first stripe at or after this name's index, for the same part and attempt (rule E2).
    package func nextStripe(of code: ErasureCode) -> Stripe {
        let data = UInt32(code.data)
        let first = ChunkName(
            manifest: self.manifest,
            part: self.partNumber | Self.codedBit,
            attempt: UInt32(code.byte) << 24 | self.attempt & 0xFF_FFFF,
            index: (self.index + data - 1) / data * data
        )
        return Stripe(first: first, code: code)
    }
}

extension SegmentRun {
    /// A run that begins with this chunk.
    package init(from first: ChunkName, chunkBytes: Int, length: UInt64) {
        self.init(
            manifest: first.manifest,
            part: first.part,
            attempt: first.attempt,
            first: first.index,
            chunkBytes: chunkBytes,
            length: length
        )
    }

    /// Whether the run lists a chunk; it lists no parity.
    package func contains(_ chunk: ChunkName) -> Bool {
        (self.manifest, self.part, self.attempt) == (chunk.manifest, chunk.part, chunk.attempt)
            && chunk.index >= self.first && chunk.index - self.first < self.count
    }

    /// Nil if the chunks of the run are replicated.
    package var code: ErasureCode? { self.chunk(0).coded?.stripe.code }

    /// The number of the part of a multipart upload; 0 outside such uploads.
    package var partNumber: UInt16 { self.chunk(0).partNumber }
}

extension [SegmentRun] {
    /// The stripes of the coded runs, each once, in the order of their names.
    ///
    /// - Precondition: the runs are *own* runs of a manifest or of a part, so that together they list all data chunks
    ///   of their stripes. A borrowed run may end inside a stripe.
    package var stripes: [SizedStripe] {
        var stripes: [SizedStripe] = []
        // Recovered content can list a chunk several times, and a stripe in several runs.
        for run in self.filter({ $0.code != nil }).sorted(by: { $0.chunk(0) < $1.chunk(0) }) {
            for index in 0..<run.count {
                guard let (stripe, place) = run.chunk(index).coded, place < stripe.code.data else { continue }
                if let last = stripes.last, stripe <= last.stripe {
                    guard stripe == last.stripe, place >= last.dataChunks else { continue }
                    stripes.removeLast()
                }
                stripes.append(SizedStripe(stripe, dataChunks: place + 1))
            }
        }
        return stripes
    }

    /// The chunks of the runs that are replicated.
    package var replicatedChunks: some Sequence<ChunkName> {
        self.lazy.filter { $0.code == nil }.flatMap { run in
            (0..<run.count).lazy.map { run.chunk($0) }
        }
    }

    /// All chunks of own runs, with the parity of their stripes (rule E2).
    package var chunksWithParity: [ChunkName] {
        [ChunkName](self.replicatedChunks) + self.stripes.flatMap(\.chunks)
    }
}
