import NIOCore
package import ObjectStore
import OutgoingHTTP
package import S3Protocol
package import StoreModel

/// The requests of a node to another store, whose answers are hostile input; all errors are a `RemoteError`.
extension S3Client {
    /// Whether a name is safe as the bucket in a request's path.
    ///
    /// The check is looser than S3's rules, since other stores allow more names.
    package static func isBucketName(_ name: String) -> Bool {
        name.utf8.count <= Upstream.bucketBytes && name.wholeMatch(of: /[A-Za-z0-9][A-Za-z0-9._-]*/) != nil
    }

    /// Sends a request to check that the store accepts the access key.
    ///
    /// - Returns: the region that the store demands instead; nil if the store accepts the signature.
    package func check() async throws(RemoteError) -> String? {
        let response = try await self.request(.get, "")
        guard response.status != 200 else {
            _ = try await response.document(named: "ListAllMyBucketsResult")
            return nil
        }
        let refusal = await response.failure()
        if refusal.code == "AuthorizationHeaderMalformed", let region = refusal.region {
            return region
        }
        // AccessDenied counts as success, because a valid key gets this error if it may use only certain buckets and
        // may not list all of them. The exception is a message that begins with "Forbidden", which is how Garage
        // reports a wrong secret key.
        guard refusal.code == "AccessDenied", !refusal.message.hasPrefix("Forbidden") else {
            throw refusal.error
        }
        return nil
    }

    /// The names of the buckets that the key may list.
    ///
    /// - Throws: `RemoteError`.
    package func buckets() async throws -> [String] {
        let document = try await self.request(.get, "").document(named: "ListAllMyBucketsResult")
        let names = document.all("Buckets").flatMap(\.children).map { $0["Name"] ?? "" }
        guard names.allSatisfy(Self.isBucketName), (document["ContinuationToken"] ?? "").isEmpty else {
            throw RemoteError(.sourceInvalid, "its list of buckets is invalid or incomplete")
        }
        return names
    }

    /// Downloads MinIO's export of users and policies, a ZIP file that has all secrets in clear text.
    package func identityExport() async throws(RemoteError) -> [UInt8] {
        try await self.request(.get, "minio/admin/v3/export-iam").content()
    }

    /// Asks MinIO about a service account; the answer is encrypted with the secret key.
    ///
    /// - Returns: nil if MinIO refuses the question.
    /// - Throws: if MinIO is unavailable, so that a later attempt may get the answer.
    package func serviceAccount(_ id: String) async throws(RemoteError) -> [UInt8]? {
        let response = try await self.request(.get, "minio/admin/v3/info-service-account", query: [("accessKey", id)])
        guard response.status != 200 else { return try await response.content(bytesMax: 1 << 20) }
        let error = await response.failure().error
        guard error.problem != .sourceUnavailable else { throw error }
        return nil
    }

    /// Like ``open(_:)``, for a request without a body.
    package func request(
        _ method: S3Request.Method,
        _ bucket: String,
        _ key: ObjectKey? = nil,
        query: [(String, String?)] = [],
        headers: [HeaderField] = []
    ) async throws(RemoteError) -> S3Stream {
        let request = S3Request(method, bucket, key?.description, query: query).with(headers)
        do { return try await self.open(request) } catch { throw RemoteError(after: error) }
    }
}

extension S3Stream {
    /// The whole body of a successful response.
    package func content(bytesMax: Int = S3Client.documentBytesMax) async throws(RemoteError) -> [UInt8] {
        guard self.status == 200 else { throw await self.failure().error }
        return try await self.body(bytesMax: bytesMax)
    }

    /// Parses the body of a successful response as XML, and throws unless its root element is called `name`.
    ///
    /// A store ignores query parameters that it does not know, so it may answer an unsupported request with status 200
    /// and the document of a different operation.
    package func document(named name: String) async throws(RemoteError) -> XMLNode {
        let bytes = try await self.content()
        guard let root = try? XMLNode(parsing: bytes, limits: .remote), root.name.lowercased() == name.lowercased()
        else {
            throw RemoteError(.sourceInvalid, "its answer is no \(name)")
        }
        return root
    }

    package func body(bytesMax: Int = S3Client.documentBytesMax) async throws(RemoteError) -> [UInt8] {
        do { return try await self.bytes(upTo: bytesMax) } catch { throw RemoteError(after: error) }
    }
}

extension RemoteError {
    /// Converts an error of ``S3Client``.
    package init(after error: any Error) {
        switch error {
        case let error as RemoteError: self = error
        case let failure as S3Failure: self = failure.error
        case HTTPFailure.tooLong(let limit): self.init(.sourceInvalid, "its answer has more than \(limit) bytes")
        default: self.init(.sourceUnavailable, "\(error)")
        }
    }
}
