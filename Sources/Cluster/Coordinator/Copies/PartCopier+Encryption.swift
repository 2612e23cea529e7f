import Encryption
import Manifests
import MetadataClient
import ObjectStore
import StoreModel

/// What encryption means for a part copy.
///
/// Source: docs/protocol/encryption.md, "Copies".
extension PartCopier {
    /// The content keys of a part copy.
    struct Keys: Sendable {
        /// Nil if the source is unencrypted.
        var source: ContentKey?
        /// Nil if the part is to be unencrypted.
        var target: ContentKey?

        /// The ETag of a part that has the same bytes as the source, or as a part of it, with this ETag.
        func etag(ofSource etag: String, isOfPart: Bool) -> String {
            let md5 = self.source.map { isOfPart ? $0.md5(ofPartETag: etag) : $0.md5(ofETag: etag) } ?? etag
            return self.target?.partETag(forMD5: md5) ?? md5
        }
    }

    /// Unwraps the keys; content under a cluster key stays encrypted, also in an unencrypted upload.
    ///
    /// - Throws: `wrongCustomerKey`, `keyUnavailable`.
    func keys(from version: Version, to upload: Upload, _ request: CopyPartRequest) throws(ClusterError) -> Keys {
        let keyring = self.metadata.keyring
        var keys = Keys(target: try keyring.key(of: upload, with: request.key))
        guard let source = version.encryption?.key else { return keys }
        keys.source = try keyring.unwrap(source, with: request.sourceKey)
        if keys.target == nil, source.kind != .customer, let spare = upload.key {
            keys.target = try keyring.unwrap(spare, with: nil)
        }
        return keys
    }

    /// The source's chunks that contain the part, and the part's extents in them.
    ///
    /// - Returns: no extents for an unencrypted part; nil if the part cannot consist of these chunks.
    func chunks(of content: SharedContent, plan: Plan) async throws(ClusterError) -> (CoveringRuns, [Extent]?) {
        let none = CoveringRuns(content.segments, 0..<0)
        guard let source = plan.keys.source else {
            return plan.keys.target == nil ? (CoveringRuns(content.segments, plan.range), []) : (none, nil)
        }
        var extents = try await self.manifests.extents(of: plan.version, in: content.segments).slice(plan.range)
        guard let target = plan.keys.target, let first = extents.first, let last = extents.last,
            extents.count <= Limit.partRuns, !plan.upload.isEncrypted || extents.allSatisfy({ $0.key != nil })
        else { return (none, nil) }
        let covering = CoveringRuns(content.segments, first.storedOffset..<last.stored.upperBound)
        // Encrypted chunks are never cut, so a short part would keep far more than its own size.
        guard plan.size >= (covering.runs.bytes ?? .max) / ReferencePlan.leastShare,
            covering.runs.allSatisfy({ $0.length <= Limit.partBytesMax })
        else { return (none, nil) }
        let start = first.storedOffset - UInt64(covering.skippedBytes)
        for index in extents.indices { extents[index].storedOffset -= start }
        guard let adopted = target.adopt(extents, of: source) else {
            throw ClusterError(.dataUnavailable, "a data key is not authentic")
        }
        return (covering, adopted)
    }
}
