import S3Protocol

/// Headers that request features this server does not have.
///
/// Rejected for every operation, not ignored: an object that a client believes encrypted must not be stored in the
/// clear, and one that it believes locked must not be deletable.
enum RefusedHeaders {

    /// - Throws: `NotImplemented`.
    static func check(_ headers: [HeaderField], of operation: S3Operation, isForm: Bool = false) throws(S3Error) {
        for index in headers.indices where headers[index].prefix == .amazon {
            // Fast path: these belong to the signature.
            let name = headers[index].name
            if name == "x-amz-date" || name == "x-amz-content-sha256" { continue }
            let header = headers[index]
            guard let what = Self.missing(header, in: operation, isForm: isForm) else { continue }
            throw S3Error(
                .notImplemented,
                "\(what) (the header \(header.name)) is not implemented.",
                [.init("Header", header.name)]
            )
        }
    }

    /// Refuses encryption, locks and appends in the query of a request that is not presigned.
    ///
    /// Only a presigned request takes headers from its query; other requests would ignore them.
    ///
    /// - Throws: `InvalidRequest`, without the value, which may be a key.
    static func checkQuery(of request: GatewayRequest) throws(S3Error) {
        if case .user(let verified, _) = request.sender, verified.isPresigned { return }
        for parameter in request.target.query {
            let name = parameter.name.lowercased()
            guard
                name.hasPrefix(EncryptionHeaders.algorithm) || name.hasPrefix(LockHeaders.prefix)
                    || name == GatewayRequest.writeOffsetHeader
            else { continue }
            throw S3Error(
                .invalidRequest,
                "Encryption, object lock and appends are requested by headers, or in a presigned URL."
            )
        }
    }

    /// The unsupported feature that the header requests; nil if there is none.
    private static func missing(_ header: HeaderField, in operation: S3Operation, isForm: Bool) -> String? {
        let name = header.name
        let takesAttributes = !operation.traits.contains(.keepsAttributes)
        if name.hasPrefix(EncryptionHeaders.algorithm) || name.hasPrefix(EncryptionHeaders.customerOfSource) {
            guard EncryptionHeaders.known.contains(name) else {
                return "This feature of encryption"
            }
            return takesAttributes ? nil : "Encryption in \(operation.name)"
        }
        if name.hasPrefix(LockHeaders.prefix) {
            guard [LockHeaders.mode, LockHeaders.date, LockHeaders.hold].contains(name) else {
                return "This feature of object lock"
            }
            // S3 ignores these headers on parts and completions; its clients may repeat them there.
            return takesAttributes ? nil : "Object lock in \(operation.name)"
        }
        // MinIO takes 200 to mean that the archive is unpacked; after 501 it sends single objects.
        if name == "x-amz-meta-snowball-auto-extract", header.value.lowercased() == "true",
            operation.route.variant != .copy
        {
            return "Unpacking an archive"
        }
        if name == GatewayRequest.writeOffsetHeader, operation != .putObject || isForm {
            return "Appending by another operation than PutObject"
        }
        return nil
    }
}
