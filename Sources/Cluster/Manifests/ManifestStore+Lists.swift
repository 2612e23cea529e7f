import MetadataClient
package import ObjectStore
import PeerProtocol
import Placement
import Register
import Runtime
package import StoreModel

/// Reads the lists that only the manifest stores, not the version: long segment lists, and parts.
extension ManifestStore {
    /// Returns the segments of a version with a manifest, and checks that they add up to its size.
    ///
    /// - Throws: `dataUnavailable` if no replica returns the list, and `internalError` if the list has another length
    ///   than the version.
    package func segments(of version: Version) async throws(ClusterError) -> [SegmentRun] {
        let segments = try await self.segments(of: version.content)
        // The extents of encrypted content say which bytes of its segments it has.
        guard segments.bytes == version.size || version.encryption != nil else {
            throw ClusterError(
                .internalError,
                facts: ["size": "\(version.size)", "segments": "\(segments.bytes ?? .max)"]
            )
        }
        return segments
    }

    /// The extents of an encrypted version with these segments; empty for an unencrypted one.
    ///
    /// - Throws: as ``segments(of:)``.
    package func extents(of version: Version, in segments: [SegmentRun]) async throws(ClusterError) -> [Extent] {
        guard let encryption = version.encryption else { return [] }
        let extents =
            if let only = encryption.extent { [only] } else {
                try await self.parts(of: version)?.extents ?? []
            }
        guard extents.fit(segments, size: version.size) else {
            throw ClusterError(.internalError, "the extents of version \(version.id) are damaged")
        }
        return extents
    }

    /// The parts that a version was uploaded in; nil if they are unknown.
    ///
    /// A copy has the parts of its source. Empty content has no manifest, and so no list.
    ///
    /// - Throws: `dataUnavailable` if no replica returns the list.
    package func parts(of version: Version) async throws(ClusterError) -> PartList? {
        guard version.isMultipart, case .manifest(let manifest, _, let digest, _) = version.content else { return nil }
        return try await self.lists(of: manifest, digest: digest).parts
    }

    private func segments(of content: VersionContent) async throws(ClusterError) -> [SegmentRun] {
        guard case .manifest(let manifest, let segments, let digest, _) = content else { return [] }
        if !segments.isEmpty { return segments }
        return try await self.lists(of: manifest, digest: digest).segments
    }

    /// Reads the lists of a manifest from the nearest replica that has them.
    ///
    /// One replica is enough: the digest shows that the list is the right one.
    ///
    /// - Throws: `dataUnavailable` if none returns them.
    private func lists(of manifest: ManifestID, digest: UInt64) async throws(ClusterError) -> ManifestLists {
        if let lists = self.segmentLists.lists(of: manifest, digest: digest) { return lists }
        guard let layout = self.metadata.layouts.layout else { throw ClusterError(.notReady) }
        let replicas = layout.replicaSet(of: manifest.partition)
        let own = replicas.filter { $0 == self.metadata.caller.own }
        var cause: PeerCallError?
        for node in own + replicas.filter({ $0 != self.metadata.caller.own }) {
            do throws(PeerCallError) {
                guard let lists = try await self.lists(of: manifest, digest: digest, on: node) else { continue }
                self.segmentLists.insert(lists, of: manifest, digest: digest)
                return lists
            } catch { cause = error }
        }
        throw ClusterError(
            .dataUnavailable,
            "read the segments of manifest \(manifest)",
            facts: ["replicas": "\(replicas.count)"],
            cause: cause
        )
    }

    /// The lists that one replica has; nil if it has none with this digest.
    private func lists(
        of manifest: ManifestID,
        digest: UInt64,
        on node: NodeID
    ) async throws(PeerCallError) -> ManifestLists? {
        let reply = try await self.metadata.caller.register(
            .manifest(manifest),
            .read,
            on: node,
            within: self.metadata.settings.registerTimeout
        )
        guard case .row(_, let value?) = reply, let body = value.body else { return nil }
        let record: ManifestRecord
        do throws(RecordError) {
            record = try ManifestRecord(decoding: body)
        } catch {
            self.metadata.local.suspects.insert(.manifest(manifest))
            throw .invalid(error)
        }
        guard record.list.digest == digest else { return nil }
        return ManifestLists(segments: record.segments, parts: record.parts)
    }
}
