package import Encryption
package import NIOCore
package import StoreModel
package import Wire

/// The extents of encrypted content, and the key that unwraps their data keys.
package struct EncryptedContent: Sendable {
    package let extents: [Extent]
    package let key: ContentKey

    /// - Precondition: the extents fit the segments that they are read from.
    package init(_ extents: [Extent], key: ContentKey) {
        self.extents = extents
        self.key = key
    }
}

/// Divides a range of unencrypted or encrypted content into reads of blocks; pure.
package struct ReadPlan: Sendable {
    /// Consecutive blocks of one chunk.
    package struct Step: Sendable {
        fileprivate let read: BlockRangePlan.Step
        /// Nil for unencrypted blocks.
        fileprivate var encryption: (key: ContentKey, dataKey: WrappedBytes, bodyOffset: UInt64)?

        package var chunk: ChunkName { self.read.chunk }
        package var blocks: Range<Int> { self.read.blocks }

        /// Reads all blocks of an unencrypted chunk that has this many bytes of content.
        init(_ chunk: ChunkName, bytes: Int) {
            let blocks = 0..<ChunkHeader.blockCount(contentBytes: bytes)
            self.read = BlockRangePlan.Step(chunk: chunk, blocks: blocks, part: 0..<bytes)
        }

        fileprivate init(_ read: BlockRangePlan.Step) { self.read = read }

        /// The wanted bytes of the step's blocks; nil if these are damaged, short or not authentic.
        package func bytes(in slice: ChunkSlice) -> ByteBuffer? {
            let content =
                if let (key, dataKey, offset) = self.encryption {
                    try? key.dataKey(dataKey)?.content(of: slice, at: offset)
                } else {
                    try? slice.content()
                }
            guard let content else { return nil }
            let start = content.readerIndex + self.read.part.lowerBound
            return content.getSlice(at: start, length: self.read.part.count)
        }
    }

    private var blocks: BlockRangePlan
    private let key: ContentKey?
    /// The rest of the extent that is being read, and those after it.
    private var extents: ArraySlice<Extent>

    /// Plans a range of the content in steps of at most `blocks` blocks.
    ///
    /// - Precondition: the range lies within the content.
    package init(_ segments: [SegmentRun], _ encrypted: EncryptedContent?, range: Range<UInt64>, blocks: Int) {
        self.key = encrypted?.key
        self.extents = encrypted?.extents.slice(range)[...] ?? []
        let first = encrypted == nil ? range : self.extents.first?.stored ?? 0..<0
        self.blocks = BlockRangePlan(segments, first, blocks: blocks)
    }

    var segments: [SegmentRun] { self.blocks.segments }

    /// The next step; nil at the end.
    package mutating func next() -> Step? {
        guard var step = self.blocks.next().map(Step.init) else { return nil }
        guard let key = self.key, let extent = self.extents.first else { return step }
        step.encryption = extent.key.map { (key, $0, extent.bodyOffset) }
        let bytes = UInt64(step.read.part.count)
        if bytes < extent.length {
            self.extents[self.extents.startIndex].bodyOffset += bytes
            self.extents[self.extents.startIndex].length -= bytes
        } else {
            self.extents.removeFirst()
            if let next = self.extents.first { self.blocks.skip(to: next.stored) }
        }
        return step
    }
}
