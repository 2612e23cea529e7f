/// The `Authorization` header of Signature Version 4, parsed from its bytes.
///
///     AWS4-HMAC-SHA256 Credential=…, SignedHeaders=…, Signature=…
struct AuthorizationHeader {
    enum Problem: Error {
        case otherAlgorithm
        /// One of the three fields is missing, empty or repeated, or there is another one.
        case incomplete
    }

    /// Nil if it is malformed.
    let credential: CredentialField?
    /// In lower case, sorted and distinct.
    let signedHeaders: [String]
    let signature: String

    static func parse(_ text: String) -> Result<AuthorizationHeader, Problem> {
        text.withBytes { Self.parse(bytes: $0) }
    }

    private static func parse(bytes: TextSlice) -> Result<AuthorizationHeader, Problem> {
        var rest = bytes
        guard rest.removeField(before: " ")?.equals("AWS4-HMAC-SHA256") == true, !rest.isEmpty
        else { return .failure(.otherAlgorithm) }
        var credential: TextSlice?
        var headers: TextSlice?
        var signature: TextSlice?
        while let part = rest.removeField(before: ",") {
            var value = part.trimmed
            guard let name = value.removeField(before: "="), !value.isEmpty else {
                return .failure(.incomplete)
            }
            if name.equals("Credential"), credential == nil {
                credential = value.trimmed
            } else if name.equals("SignedHeaders"), headers == nil {
                headers = value.trimmed
            } else if name.equals("Signature"), signature == nil {
                signature = value.trimmed
            } else {
                return .failure(.incomplete)
            }
        }
        guard let credential, let headers, let signature else { return .failure(.incomplete) }
        return .success(
            AuthorizationHeader(
                credential: CredentialField(credential),
                signedHeaders: Self.names(headers),
                signature: signature.string
            )
        )
    }

    /// Parses `host;x-amz-date`; the names are in lower case, sorted and distinct.
    static func names(_ text: TextSlice) -> [String] {
        var rest = text
        var names: [String] = []
        names.reserveCapacity((0..<text.count).count { text[$0] == UInt8(ascii: ";") } + 1)
        while let name = rest.removeField(before: ";") { names.append(name.string.inLowerCase) }
        let isSorted = names.indices.dropFirst().allSatisfy { names[$0 - 1] < names[$0] }
        return isSorted ? names : Set(names).sorted()
    }
}

/// The credential of a signature: `AKID/20130524/us-east-1/s3/aws4_request`.
struct CredentialField {
    let accessKey: String
    let scope: CredentialScope
    let service: String

    static func parse(_ text: String) -> CredentialField? { text.withBytes { CredentialField($0) } }

    fileprivate init?(_ text: TextSlice) {
        var rest = text
        let accessKey = rest.removePrefix(before: "/")
        let date = rest.removePrefix(before: "/")
        let region = rest.removePrefix(before: "/")
        let service = rest.removePrefix(before: "/")
        guard
            !accessKey.isEmpty, date.count == 8,
            !date.contains(where: { !(0x30...0x39).contains($0) }), !region.isEmpty,
            rest.equals("aws4_request")
        else { return nil }
        self.accessKey = accessKey.string
        self.scope = CredentialScope(date: date.string, region: region.string)
        self.service = service.string
    }
}
