package import StoreModel

/// Names the chunks of a body: they belong to `manifest` and are numbered from `first`.
package struct ChunkPlace: Sendable {
    let manifest: ManifestID
    let storageClass: StorageClass
    let part: UInt16
    let attempt: UInt32
    var first: UInt32

    package init(
        manifest: ManifestID,
        storageClass: StorageClass,
        part: UInt16 = 0,
        attempt: UInt32 = 0,
        first: UInt32 = 0
    ) {
        self.manifest = manifest
        self.storageClass = storageClass
        self.part = part
        self.attempt = attempt
        self.first = first
    }

    /// The run of a body with this many bytes; nil if it is empty.
    func run(of bytes: UInt64, chunkBytes: Int = Limit.chunkBytes) -> SegmentRun? {
        guard bytes > 0 else { return nil }
        return SegmentRun(
            manifest: self.manifest,
            part: self.part,
            attempt: self.attempt,
            first: self.first,
            chunkBytes: chunkBytes,
            length: bytes
        )
    }

    /// The segments of a body with this many bytes.
    func runs(of bytes: UInt64) -> [SegmentRun] { self.run(of: bytes).map { [$0] } ?? [] }

    func chunk(_ index: UInt32) -> ChunkName {
        ChunkName(
            manifest: self.manifest,
            part: self.part,
            attempt: self.attempt,
            index: self.first + index
        )
    }
}
