import ChunkClient
import Content
package import Encryption
package import Manifests
package import MetadataClient
import NIOCore
import ObjectStore
package import StoreModel
import Synchronization

/// Reads one version of an object, whatever happens to the key meanwhile.
package final class ObjectReader: ObjectHandle, ChunkedContent {
    let manifests: ManifestStore
    let target: ObjectLocation
    let version: Version
    /// Used to compute the lifecycle expiry in the summary; nil if no expiry is needed.
    private let lifecycleDay: LifecycleDay?
    /// The key of SSE-C.
    private let customerKey: CustomerKey?

    package init(
        manifests: ManifestStore,
        target: ObjectLocation,
        version: consuming Version,
        lifecycleDay: LifecycleDay? = nil,
        customerKey: CustomerKey? = nil
    ) {
        self.manifests = manifests
        self.target = target
        self.version = version
        self.lifecycleDay = lifecycleDay
        self.customerKey = customerKey
    }

    var summary: ObjectSummary {
        guard let day = self.lifecycleDay else {
            return self.version.summary(in: self.target.bucket)
        }
        return self.version.summary(asCurrentOf: self.target, day)
    }

    func read(_ range: Range<UInt64>, key: CustomerKey?) -> any BodyReader {
        precondition(range.upperBound <= self.version.size, "The range lies within the object.")
        guard case .inline(var bytes) = self.version.content else {
            guard let key else { return ChunkReader(self, range) }
            let keyed = ObjectReader(
                manifests: self.manifests,
                target: self.target,
                version: self.version,
                customerKey: key
            )
            return ChunkReader(keyed, range)
        }
        if let encryption = self.version.encryption {
            do throws(ClusterError) {
                let unwrapped = try self.manifests.metadata.keyring.unwrap(encryption.key, with: key)
                guard let content = unwrapped.content(inline: bytes, encryption) else {
                    throw ClusterError(.dataUnavailable, "inline content is not authentic")
                }
                bytes = content
            } catch { return FailedReader(error: error) }
        }
        return InlineReader(ByteBuffer(bytes: bytes[Int(range.lowerBound)..<Int(range.upperBound)]))
    }

    func parts() async throws(ClusterError) -> PartList? {
        do throws(ClusterError) {
            return try await self.manifests.parts(of: self.version)
        } catch { throw await self.explain(error) }
    }

    /// Halves the object until each range fits into the record of a part.
    func partCuts() async throws(ClusterError) -> [UInt64] {
        guard case .manifest = self.version.content else { return [] }
        let runs: [SegmentRun]
        let extents: [Extent]
        do throws(ClusterError) {
            runs = try await self.segments()
            extents = try await self.manifests.extents(of: self.version, in: runs)
        } catch { throw await self.explain(error) }
        let runsMax = self.manifests.metadata.clusterFormat.sharedPartRuns
        func cuts(in range: Range<UInt64>) -> [UInt64] {
            let inside = extents.isEmpty ? [] : extents.slice(range)
            let stored = (inside.first?.storedOffset ?? range.lowerBound)..<(inside.last?.stored ?? range).upperBound
            guard range.count > 1, max(inside.count, CoveringRuns(runs, stored).runs.count) > runsMax else { return [] }
            let middle = range.lowerBound + UInt64(range.count / 2)
            return cuts(in: range.lowerBound..<middle) + [middle] + cuts(in: middle..<range.upperBound)
        }
        return max(runs.count, extents.count) > runsMax ? cuts(in: 0..<self.version.size) : []
    }

    var chunks: ChunkReplicas { self.manifests.chunks }

    var storageClass: StorageClass { self.version.storageClass }

    func beginLongRead(of segments: [SegmentRun]) -> (any ReadObserver)? {
        self.manifests.beginLongRead(of: self.version, at: self.target, isUrgent: TailMerge.mayReplaceEnd(of: segments))
    }

    func segments() async throws(ClusterError) -> [SegmentRun] {
        try await self.manifests.segments(of: self.version)
    }

    func encryption(of segments: [SegmentRun]) async throws(ClusterError) -> EncryptedContent? {
        guard let wrapped = self.version.encryption?.key else { return nil }
        return EncryptedContent(
            try await self.manifests.extents(of: self.version, in: segments),
            key: try self.manifests.metadata.keyring.unwrap(wrapped, with: self.customerKey)
        )
    }

    /// Returns `versionGone` for missing content of a version that was deleted or overwritten.
    ///
    /// The key may still have an object, of another version. If the record cannot be read, the error is returned as it
    /// is.
    func explain(_ error: ClusterError) async -> ClusterError {
        guard error.code == .dataUnavailable else { return error }
        let isDeleted = try? await self.manifests.archive.read(self.target) { record, pages in
            pages.version(self.version.name, of: record)?.id != self.version.id
                && !record.revisions.contains { $0.version.id == self.version.id }
        }
        guard isDeleted == true else { return error }
        return ClusterError(.versionGone, cause: error)
    }
}

/// Returns inline content, which is in memory already.
private final class InlineReader: BodyReader {
    private let bytes: Mutex<ByteBuffer?>

    init(_ bytes: ByteBuffer) { self.bytes = Mutex(bytes.readableBytes > 0 ? bytes : nil) }

    func next() async throws(ClusterError) -> ByteBuffer? {
        self.bytes.withLock { bytes in
            defer { bytes = nil }
            return bytes
        }
    }
}

/// Stands for content that cannot be read.
private struct FailedReader: BodyReader {
    let error: ClusterError

    func next() async throws(ClusterError) -> ByteBuffer? { throw self.error }
}
