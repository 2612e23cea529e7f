import ObjectStore
import S3Protocol
import StoreModel

extension AccessControl {
    /// Lets policies judge a part or a completion by the encryption of its upload.
    ///
    /// These requests do not repeat the headers of CreateMultipartUpload, and what they send
    /// encrypts nothing. A repeated completion is judged by the object that it has created.
    func setEncryptionOfUpload(in context: inout PolicyContext, _ request: GatewayRequest)
        async throws(S3Error)
    {
        var key: WrappedKey?
        if let name = try? request.upload() {
            do throws(ClusterError) { key = try await self.store.upload(name).encryption } catch {
                guard error.code == .uploadNotFound else {
                    throw S3Error(error, about: request.subject)
                }
                key = try? await self.store.open(request.object).summary.encryption
            }
        }
        let algorithms: [WrappedKey.Kind?: [String]] = [.managed: ["AES256"], .named: ["aws:kms"]]
        let name = key.flatMap { $0.kind == .named ? self.store.keyName(of: $0) : nil }
        context["s3:" + EncryptionHeaders.algorithm] = algorithms[key?.kind]
        context["s3:" + EncryptionHeaders.keyID] = name.map { [$0] }
        context["s3:" + EncryptionHeaders.customer + "algorithm"] =
            key?.kind == .customer ? ["AES256"] : nil
    }
}
