package import StoreModel

/// Names the chunks of a body: they belong to `manifest` and are numbered from `first`.
package struct ChunkPlace: Sendable {
    let manifest: ManifestID
    let storageClass: StorageClass
    /// The code of content that is long enough; nil if all is replicated.
    package let code: ErasureCode?
    let part: UInt16
    let attempt: UInt32
    private var first: UInt32

    package init(
        manifest: ManifestID,
        storageClass: StorageClass,
        code: ErasureCode? = nil,
        part: UInt16 = 0,
        attempt: UInt32 = 0,
        first: UInt32 = 0
    ) {
        self.manifest = manifest
        self.storageClass = storageClass
        self.code = code
        self.part = part
        self.attempt = attempt
        self.first = first
    }

    /// The name of the first chunk of the next run: a replicated one, or one with this code.
    func start(of code: ErasureCode?) -> ChunkName {
        let name = self.chunk(0)
        return code.map { name.nextStripe(of: $0).first } ?? name
    }

    /// Takes the names of the next run; one with a code begins with a stripe (rule E2).
    package mutating func nextRun(of code: ErasureCode?, chunkBytes: Int, length: UInt64) -> SegmentRun {
        let run = SegmentRun(from: self.start(of: code), chunkBytes: chunkBytes, length: length)
        self.first = run.first + UInt32(run.count)
        return run
    }

    /// The segments of a replicated body with this many bytes.
    func runs(of bytes: UInt64) -> [SegmentRun] {
        bytes == 0 ? [] : [SegmentRun(from: self.chunk(0), chunkBytes: Limit.chunkBytes, length: bytes)]
    }

    /// The name of a replicated chunk.
    func chunk(_ index: UInt32) -> ChunkName {
        ChunkName(manifest: self.manifest, part: self.part, attempt: self.attempt, index: self.first + index)
    }
}
