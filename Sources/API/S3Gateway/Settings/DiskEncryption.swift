import HTTPServer
import NIOHTTP1
import S3Protocol

/// SSE-S3 for clusters whose administrator has declared all disks encrypted.
///
/// The server itself encrypts nothing. With ``S3Settings/hasEncryptedDisks`` it accepts `AES256`
/// and reports it for every object, as S3 does. Otherwise it rejects the header: no client may
/// believe an object encrypted that is on disk in the clear.
/// Source: S3 API Reference, "PutObject" and "PutBucketEncryption".
enum DiskEncryption {
    static let header = "x-amz-server-side-encryption"
    static let algorithm = "AES256"

    /// The error for a feature that needs encrypted disks; names the setting.
    static func missing(_ what: String, header: String? = nil) -> S3Error {
        S3Error(
            .notImplemented,
            "\(what) is not implemented. If the disks of all nodes are encrypted, set "
                + "s3.encrypted_disks to true: then AES256 is accepted.",
            header.map { [.init("Header", $0)] } ?? []
        )
    }

    /// Rejects the header in operations on existing objects and uploads, as S3 does.
    ///
    /// - Throws: `InvalidArgument`.
    static func check(_ headers: [HeaderField], of operation: S3Operation) throws(S3Error) {
        guard operation.traits.contains(.refusesEncryption), let value = headers.first(Self.header)
        else { return }
        throw .invalidArgument(
            "\(Self.header) header is not supported for this operation.",
            Self.header,
            value
        )
    }

    /// Reports the encryption where S3 does: in responses about objects and their parts.
    static func report(in response: inout HTTPResponse, to operation: S3Operation) {
        guard operation.traits.contains(.reportsEncryption), response.status.code < 304 else {
            return
        }
        response.headers.add(name: Self.header, value: Self.algorithm)
    }

    // MARK: Default encryption of buckets

    /// The response of GetBucketEncryption for every bucket.
    static var document: [UInt8] {
        XMLWriter.document("ServerSideEncryptionConfiguration") { writer in
            writer.element("Rule") { writer in
                writer.element("ApplyServerSideEncryptionByDefault") {
                    $0.element("SSEAlgorithm", Self.algorithm)
                }
                writer.element("BucketKeyEnabled", "false")
            }
        }
    }

    /// Checks that the body of PutBucketEncryption selects the encryption that every bucket has.
    ///
    /// - Throws: `NotImplemented` for any other encryption.
    static func check(configuration body: [UInt8]) throws(S3Error) {
        let root = try XMLNode(parsing: body)
        guard root.name == "ServerSideEncryptionConfiguration", root.children.count == 1,
            let rule = root.children.first, rule.name == "Rule", rule.hasDistinctChildren,
            let standard = rule.children.first(where: {
                $0.name == "ApplyServerSideEncryptionByDefault"
            }), standard.hasDistinctChildren, let algorithm = standard["SSEAlgorithm"]
        else { throw S3Error(.malformedXML) }
        guard algorithm == Self.algorithm else {
            guard algorithm.hasPrefix("aws:") else { throw S3Error(.malformedXML) }
            throw .notImplemented("Encryption by the server, SSE-KMS,")
        }
        guard standard["KMSMasterKeyID"] == nil else {
            throw .invalidArgument(
                "a KMSMasterKeyID is not applicable if the default sse algorithm is not aws:kms or "
                    + "aws:kms:dsse",
                "ApplyServerSideEncryptionByDefault",
                ""
            )
        }
        for node in rule.children where node.name != standard.name {
            guard node.name == "BucketKeyEnabled", node.text.lowercased() == "false" else {
                throw .notImplemented("\(node.name) \(node.text) of PutBucketEncryption")
            }
        }
    }
}

extension XMLNode {
    /// Whether the names of the children are distinct: of two settings one would be ignored.
    fileprivate var hasDistinctChildren: Bool {
        Set(self.children.map(\.name)).count == self.children.count
    }
}

extension BucketOperations {
    func setBucketEncryption(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        guard self.settings.hasEncryptedDisks else {
            throw DiskEncryption.missing("PutBucketEncryption")
        }
        let body = try await request.wholeBody(bytesMax: 64 << 10)
        try DiskEncryption.check(configuration: body)
        try await self.checkBucket(request)
        return .empty(.ok)
    }

    /// Resets a bucket to the default encryption, which it has.
    func deleteBucketEncryption(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse
    {
        guard self.settings.hasEncryptedDisks else {
            throw DiskEncryption.missing("DeleteBucketEncryption")
        }
        try await self.checkBucket(request)
        return .empty(.noContent)
    }
}
