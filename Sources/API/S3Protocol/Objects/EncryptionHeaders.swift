package import StoreModel

/// The headers of server-side encryption.
///
/// Source: S3 User Guide, "Protecting data with server-side encryption".
package enum EncryptionHeaders {
    package static let algorithm = "x-amz-server-side-encryption"
    package static let keyID = Self.algorithm + "-aws-kms-key-id"
    package static let context = Self.algorithm + "-context"
    package static let bucketKey = Self.algorithm + "-bucket-key-enabled"
    /// Begins the three headers of SSE-C, for the object and for the source of a copy.
    package static let customer = Self.algorithm + "-customer-"
    package static let customerOfSource = "x-amz-copy-source-server-side-encryption-customer-"

    /// All headers that are understood; a context and bucket keys have no effect.
    package static let known = Set(
        [Self.algorithm, Self.keyID, Self.context, Self.bucketKey]
            + ["algorithm", "key", "key-md5"].flatMap {
                [Self.customer + $0, Self.customerOfSource + $0]
            }
    )

    /// The cluster key that a request for `aws:kms` names, and the label that responses repeat.
    ///
    /// - Throws: `InvalidArgument` if the key id does not fit into a header.
    package static func namedKey(
        _ keyID: String?,
        hasBucketKey: Bool = false
    ) throws(S3Error) -> (name: String, label: KeyLabel) {
        let keyID = keyID?.isEmpty == true ? nil : keyID
        let bytes = (keyID ?? "").utf8
        guard bytes.count <= KeyLabel.idBytes, bytes.allSatisfy({ (0x21...0x7E).contains($0) }) else {
            throw S3Error(.invalidArgument, "A key id has at most \(KeyLabel.idBytes) visible characters of ASCII.")
        }
        return (
            keyID.map(Self.keyName) ?? KeyVersion.defaultName, KeyLabel(id: keyID, isBucketKeyEnabled: hasBucketKey)
        )
    }

    /// The name of the cluster key in a key id, or the pattern of names in a policy's pattern.
    ///
    /// An alias and an ARN end with the name. Their region and account mean nothing here.
    package static func keyName(in keyID: String) -> String {
        // This is the key that S3 uses if a request names none.
        if keyID.hasSuffix("alias/aws/s3") { return KeyVersion.defaultName }
        var name: [UInt8] = []
        var isInVariable = false
        for byte in keyID.utf8 {
            if byte == UInt8(ascii: "{") { isInVariable = true }
            if byte == UInt8(ascii: "}") { isInVariable = false }
            if !isInVariable, "/:".utf8.contains(byte) { name = [] } else { name.append(byte) }
        }
        // A wildcard that ends an ARN before its slash stands for every name.
        let isCutShort = keyID.hasPrefix("arn:") && keyID.hasSuffix("*") && !keyID.contains("/")
        return isCutShort ? "*" : String(decoding: name, as: UTF8.self)
    }
}
