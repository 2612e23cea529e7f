import S3Protocol

/// Headers that request features this server does not have.
///
/// Rejected for every operation, not ignored: an object that a client believes encrypted must not
/// be stored in the clear, and one that it believes locked must not be deletable.
enum RefusedHeaders {
    /// `hasEncryptedDisks` accepts SSE-S3.
    ///
    /// - Throws: `NotImplemented`.
    static func check(_ headers: [HeaderField], of operation: S3Operation, hasEncryptedDisks: Bool)
        throws(S3Error)
    {
        for index in headers.indices where headers[index].prefix == .amazon {
            // Fast path: these belong to the signature.
            let name = headers[index].name
            if name == "x-amz-date" || name == "x-amz-content-sha256" { continue }
            let header = headers[index]
            guard let what = Self.missing(header, in: operation) else { continue }
            let named = "\(what) (the header \(header.name))"
            guard what != Self.managed else {
                if hasEncryptedDisks { continue }
                throw DiskEncryption.missing(named, header: header.name)
            }
            throw S3Error(
                .notImplemented,
                "\(named) is not implemented.",
                [.init("Header", header.name)]
            )
        }
    }

    private static let managed = "Encryption by the server, SSE-S3"
    private static let ofCustomer = "x-amz-server-side-encryption-customer-"
    private static let ofCustomerOfSource =
        "x-amz-copy-source-server-side-encryption-customer-"

    /// The unsupported feature that the header requests; nil if there is none.
    private static func missing(_ header: HeaderField, in operation: S3Operation) -> String? {
        let name = header.name
        if name.hasPrefix(Self.ofCustomer) || name.hasPrefix(Self.ofCustomerOfSource) {
            return "Encryption by the server with a key of the client, SSE-C"
        }
        if name == DiskEncryption.header {
            return header.value == DiskEncryption.algorithm
                ? Self.managed : "Encryption by the server, SSE-KMS"
        }
        if name.hasPrefix(DiskEncryption.header) {
            let isOff = name.hasSuffix("-bucket-key-enabled") && header.value == "false"
            return isOff ? nil : "Encryption by the server, SSE-KMS"
        }
        if name.hasPrefix(LockHeaders.prefix) {
            guard [LockHeaders.mode, LockHeaders.date, LockHeaders.hold].contains(name) else {
                return "This feature of object lock"
            }
            // S3 ignores these headers on parts and completions; its clients may repeat them there.
            let createsVersions = operation == .renameObject || operation == .startJob
            return createsVersions ? "Object lock in \(operation.name)" : nil
        }
        if name == "x-amz-write-offset-bytes" { return "Appending to an object" }
        return nil
    }
}
