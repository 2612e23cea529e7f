/// The `Authorization` header of Signature Version 4, as slices of its text.
///
///     AWS4-HMAC-SHA256 Credential=…, SignedHeaders=…, Signature=…
struct AuthorizationHeader {
    enum Problem: Error {
        case otherAlgorithm
        /// One of the three fields is missing, empty or repeated, or there is another one.
        case incomplete
    }

    let credential: TextSlice
    let signedHeaders: TextSlice
    let signature: TextSlice

    init(_ text: TextSlice) throws(Problem) {
        var rest = text
        guard rest.removeField(before: " ")?.equals("AWS4-HMAC-SHA256") == true, !rest.isEmpty else {
            throw .otherAlgorithm
        }
        var credential: TextSlice?
        var headers: TextSlice?
        var signature: TextSlice?
        while let part = rest.removeField(before: ",") {
            var value = part.trimmed
            guard let name = value.removeField(before: "="), !value.isEmpty else { throw .incomplete }
            if name.equals("Credential"), credential == nil {
                credential = value.trimmed
            } else if name.equals("SignedHeaders"), headers == nil {
                headers = value.trimmed
            } else if name.equals("Signature"), signature == nil {
                signature = value.trimmed
            } else {
                throw .incomplete
            }
        }
        guard let credential, let headers, let signature else { throw .incomplete }
        self.credential = credential
        self.signedHeaders = headers
        self.signature = signature
    }
}

/// The credential of a signature: `AKID/20130524/us-east-1/s3/aws4_request`.
struct CredentialField {
    let accessKey: String
    let scope: CredentialScope
    let service: String

    static func parse(_ text: String) -> CredentialField? { text.withBytes { CredentialField($0) } }

    init?(_ text: TextSlice) {
        // The scope is the last four fields, since an access key from MinIO may have slashes.
        var accessKey = text
        for _ in 0..<4 {
            guard let slash = accessKey.lastIndex(where: { $0 == UInt8(ascii: "/") }) else { return nil }
            accessKey = accessKey[0..<slash]
        }
        var rest = text[accessKey.count + 1..<text.count]
        let date = rest.removePrefix(before: "/")
        let region = rest.removePrefix(before: "/")
        let service = rest.removePrefix(before: "/")
        guard !accessKey.isEmpty, date.count == 8, !date.contains(where: { !(0x30...0x39).contains($0) }),
            rest.equals("aws4_request")
        else { return nil }
        self.accessKey = accessKey.string
        self.scope = CredentialScope(
            date: date.string,
            region: region.string,
            service: service.equals("sts") ? .sts : .s3
        )
        self.service = service.string
    }
}
