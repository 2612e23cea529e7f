import StoreModel

/// The signature fields of a POST form, not yet verified.
///
/// Source: S3 API Reference, "Authenticating Requests: Browser-Based Uploads Using POST (AWS Signature Version 4)".
package struct FormClaim: Sendable {
    /// In Base64: the text that is signed.
    package let policy: String
    private let claim: SignatureClaim

    package var accessKey: String { self.claim.accessKey }
    package var scope: CredentialScope { self.claim.scope }

    /// Parses the fields of a form; nil if it has none of a signature.
    ///
    /// `region` is the only valid one; nil accepts any.
    package static func find(in fields: [HeaderField], region: String? = nil) throws(S3Error) -> FormClaim? {
        let names = ["x-amz-algorithm", "x-amz-credential", "x-amz-date", "x-amz-signature"]
        guard names.contains(where: { fields.first($0) != nil }) else {
            // A policy without a signature limits nothing, although its sender may think so.
            if fields.first("policy") != nil { throw S3Error(.accessDenied) }
            return nil
        }
        return try FormClaim(fields, region: region)
    }

    private init(_ fields: [HeaderField], region: String?) throws(S3Error) {
        self.policy = try Self.value("policy", fields)
        let algorithm = try Self.value("X-Amz-Algorithm", fields)
        guard algorithm == "AWS4-HMAC-SHA256" else {
            throw .invalidArgument("X-Amz-Algorithm only supports \"AWS4-HMAC-SHA256\"", "X-Amz-Algorithm", algorithm)
        }
        self.claim = try SignatureClaim(
            formCredential: try Self.value("X-Amz-Credential", fields),
            time: try Self.value("X-Amz-Date", fields),
            signature: try Self.value("X-Amz-Signature", fields)
        )
        if let region, region != self.scope.region {
            throw .invalidArgument(
                "Error parsing the X-Amz-Credential parameter; the region "
                    + "'\(self.scope.region)' is wrong; expecting '\(region)'",
                "X-Amz-Credential",
                self.scope.description
            )
        }
    }

    private static func value(_ name: String, _ fields: [HeaderField]) throws(S3Error) -> String {
        guard let value = fields.first(name.lowercased()) else { throw .missingField(name) }
        return value
    }

    /// Verifies the signature, in constant time.
    ///
    /// The policy has the expiration time.
    ///
    /// - Precondition: `key` was derived for ``scope``.
    package func verify(with key: SigningKey) throws(S3Error) -> VerifiedSignature {
        precondition(key.scope == self.scope, "A signing key serves one scope.")
        do {
            return try VerifiedSignature(claim: self.claim, textToSign: Array(self.policy.utf8), key: key)
        } catch {
            throw S3Error(
                .signatureDoesNotMatch,
                nil,
                [
                    .init("AWSAccessKeyId", self.accessKey),
                    .init("StringToSign", self.policy),
                    .init("SignatureProvided", Hexadecimal.text(self.claim.signature)),
                ]
            )
        }
    }
}

extension S3Error {
    /// A form lacks a required field before its file.
    package static func missingField(_ name: String) -> S3Error {
        .invalidArgument(
            "Bucket POST must contain a field named '\(name)'.  If it is specified, please check "
                + "the order of the fields.",
            name,
            ""
        )
    }
}
