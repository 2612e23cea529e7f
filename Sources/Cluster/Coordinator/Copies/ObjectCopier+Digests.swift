import ChunkClient
import Encryption
import Manifests
import MetadataClient
import ObjectStore
import StoreModel

/// What can differ between source and target although both have the same stored bytes.
extension ObjectCopier {
    /// The source's content with the checksums, the wrapped key and the ETag of the target.
    ///
    /// - Returns: nil if the source's content is gone.
    /// - Throws: `wrongCustomerKey`, and as ``Keyring/wrapper(for:)``.
    func describeCopy(_ plan: Plan, encryption: EncryptionRequest?) async throws(ClusterError) -> DraftContent? {
        guard let checksums = try await self.checksums(plan) else { return nil }
        var content = DraftContent(of: plan.version)
        content.checksums = checksums
        let change = KeyChange(source: plan.version, request: plan.request, encryption: encryption)
        guard case .rewrapped(let wrapped, let wanted) = change else { return content }

        let keyring = self.metadata.keyring
        let old = try keyring.unwrap(wrapped, with: plan.request.sourceKey)
        let new = old.rewrapped(by: try await keyring.wrapper(for: wanted))
        content.encryption?.key = new.wrapped
        content.etag = new.etag(forMD5: old.md5(ofETag: content.etag))
        return content
    }

    /// All bytes of the source, as clients read them.
    func body(of plan: Plan) -> ObjectBody {
        ObjectReader(manifests: self.manifests, target: plan.source, version: plan.version).body(
            0..<plan.version.size,
            key: plan.request.sourceKey,
            progress: plan.progress
        )
    }

    /// The source's checksums, or the one that the request requires; nil if the content is gone.
    private func checksums(_ plan: Plan) async throws(ClusterError) -> [Checksum]? {
        let wanted = plan.request.checksums
        guard let algorithm = wanted.required else { return plan.version.checksums }
        let whole = 0..<plan.version.size
        var known = try await self.manifests.digests(of: whole, in: plan.version, by: wanted)
        if known?.lacks(wanted) == true {
            known = try await RangeDigests(reading: self.body(of: plan), by: wanted, needsETag: false)
        }
        guard let known else { return nil }
        let algorithms = algorithm == .crc64nvme ? [algorithm] : [algorithm, .crc64nvme]
        return algorithms.compactMap { known.checksums[ofContent: $0] }.stored(under: self.metadata.clusterFormat)
    }
}

extension ObjectReader {
    /// A range of the object as the body of a copy, which counts the bytes in `progress`.
    func body(_ range: Range<UInt64>, key: CustomerKey?, progress: CopyProgress) -> ObjectBody {
        ObjectBody(reader: self.read(range, key: key), progress: progress)
    }
}
