import ObjectStore
import S3Protocol
import StoreModel

extension AccessControl {
    /// The encryption of the object that a write creates; nil if its source decides that.
    func encryption(
        writtenBy operation: S3Operation,
        _ request: GatewayRequest,
        in bucket: BucketSummary
    ) async throws(S3Error) -> PolicyEncryption? {
        if operation.continuesUpload {
            return PolicyEncryption(of: try await self.keyOfUpload(request), in: self.store)
        }
        if operation == .renameObject { return nil }
        return Self.encryption(askedBy: request.headers)
            ?? PolicyEncryption(defaultOf: bucket, encryptsAll: self.encryptsAll)
            ?? (operation == .copyObject ? nil : .plain)
    }

    /// What the headers ask for; invalid ones fail the operation after its authorization.
    private static func encryption(askedBy headers: [HeaderField]) -> PolicyEncryption? {
        if headers.first(EncryptionHeaders.customer + "algorithm") != nil { return .customer }
        guard let algorithm = headers.first(EncryptionHeaders.algorithm) else { return nil }
        let keyID = headers.first(EncryptionHeaders.keyID)
        let request = try? EncryptionHeaders.request(algorithm: algorithm, keyID: keyID)
        return request.map(PolicyEncryption.init) ?? .plain
    }

    /// The key of the request's upload; for a repeated completion, that of the object.
    private func keyOfUpload(_ request: GatewayRequest) async throws(S3Error) -> WrappedKey? {
        guard let name = try? request.upload() else { return nil }
        do throws(ClusterError) { return try await self.store.upload(name).encryption } catch {
            guard error.code == .uploadNotFound else {
                throw S3Error(error, about: request.subject)
            }
            return try? await self.store.open(request.object).summary.encryption
        }
    }
}
