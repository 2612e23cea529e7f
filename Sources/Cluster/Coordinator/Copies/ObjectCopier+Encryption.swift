import ChunkClient
import Encryption
import Manifests
import MetadataClient
import ObjectStore
import StoreModel

/// What encryption means for a copy.
///
///     source                  target asks for nothing    target asks for encryption
///     plain                   as stored                  recoded
///     under a cluster key     as stored, encrypted       as stored, key rewrapped
///     under a customer's key  recoded, plain             as stored, key rewrapped
///
/// Source: docs/protocol/encryption.md, "Copies".
extension ObjectCopier {
    /// - Returns: nil if the source's content is gone: the source has to be found again.
    func copy(_ plan: Plan) async throws(ClusterError) -> CopyResult? {
        let keyring = self.metadata.keyring
        let wanted = keyring.encryption(plan.request.encryption, in: plan.target.bucket)
        let source = plan.version.encryption
        if source?.key.kind == .customer ? plan.request.keepsCustomerKey : wanted == nil {
            return try await self.copyAsStored(plan)
        }
        var (plan, key) = (plan, ContentKey?.none)
        if let source, !source.isPartial {
            key = try keyring.unwrap(source.key, with: plan.request.sourceKey)
        }
        guard let wanted, let key else {
            return try await self.copyRecoded(
                plan,
                key: try await keyring.newKey(wanted, in: plan.target.bucket)
            )
        }
        let new = key.rewrapped(by: try await keyring.wrapper(for: wanted))
        plan.version.encryption?.key = new.wrapped
        plan.version.etag = new.etag(forMD5: key.md5(ofETag: plan.version.etag))
        return try await self.copyAsStored(plan)
    }

    /// Reads the source through this node, and stores it again: under `key`, or plain.
    private func copyRecoded(_ plan: Plan, key: ContentKey?) async throws(ClusterError)
        -> CopyResult?
    {
        try await self.revalidateBucket(plan)
        try plan.progress.check()
        var temporary: TemporaryReference?
        if case .manifest = plan.version.content {
            guard let content = try await self.manifests.content(of: plan.version) else {
                return nil
            }
            temporary = try await self.manifests.protect(content, for: plan.target)
            guard temporary != nil else { return nil }
        }
        defer { if let temporary { self.manifests.release(temporary) } }
        var parts = try await self.manifests.parts(of: plan.version)
        parts?.extents = []

        let size = plan.version.size
        let chunks = Int((size + UInt64(Limit.chunkBytes) - 1) / UInt64(Limit.chunkBytes))
        plan.progress.plan(.independent, chunks: chunks, bytes: size)
        let writer = self.manifestWriter(plan)
        self.manifests.begin(writer.inFlightOperations)
        defer { self.manifests.end(writer.inFlightOperations) }
        let source = ObjectReader(
            manifests: self.manifests,
            target: plan.source,
            version: plan.version
        )
        let reader = source.read(0..<size, key: plan.request.sourceKey)
        let body = try await self.writer.store(
            ObjectBody(reader: reader, progress: plan.progress),
            announced: size,
            bytesMax: size,
            key: key,
            parts: parts,
            writer: writer
        )
        plan.progress.completed(chunks: chunks, bytes: size)
        var plan = plan
        plan.version.encryption = body.encryption
        if !plan.version.isMultipart { plan.version.etag = body.etag }
        let stored = try await self.commit(plan, body.content, body.reference, from: nil)
        return self.result(plan, stored: stored, mode: .independent, bytesMoved: size)
    }
}
