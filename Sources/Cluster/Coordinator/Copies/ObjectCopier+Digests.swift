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
        guard plan.version.isMultipart, wrapped.kind == .customer, new.wrapped.kind != .customer else { return content }
        let etag: String? = try await ManifestStore.unlessGone { () throws(ClusterError) in
            let parts = try await self.manifests.parts(of: plan.version)
            return Self.etag(of: plan.version, parts: parts?.mappingETags(old.md5(ofPartETag:)))
        }
        guard let etag else { return nil }
        content.etag = etag
        return content
    }

    /// The ETag of a copy of an object with parts; `parts` have the ETags from which it follows.
    ///
    /// Empty content has no list of parts, and the ETags of its parts are known without one.
    static func etag(of source: Version, parts: PartList?) -> String {
        let emptyMD5 = "d41d8cd98f00b204e9800998ecf8427e"
        let count = source.size == 0 ? UInt16(source.etag.split(separator: "-").last ?? "") ?? 0 : 0
        let etags =
            parts.map { list in (0..<list.count).map { list[$0].etag } }
            ?? Array(repeating: emptyMD5, count: Int(count))
        return etags.isEmpty ? source.etag : UploadAssembly.etag(of: etags) ?? source.etag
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
