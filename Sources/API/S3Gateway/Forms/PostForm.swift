import S3Protocol
import StoreModel

/// The parsed fields of a POST form.
///
/// Source: S3 API Reference, "POST Object".
struct PostForm: Sendable {
    /// The response to a successful upload.
    enum Success: Hashable, Sendable {
        case status(Int)
        case redirect(String)
    }

    let fields: [HeaderField]
    let key: ObjectKey

    /// Replaces the variable `${filename}` in all fields by `filename`.
    ///
    /// The variable stays if the file has no name (nil), as in S3. An empty name replaces it: browsers send that for a
    /// form without a file.
    ///
    /// - Throws: `InvalidArgument` without a key, and `MaxPostPreDataLengthExceeded` if a field becomes too long.
    init(_ fields: [HeaderField], filename: String?) throws(S3Error) {
        var expanded = fields
        if let filename {
            // Policies are compared with the expanded fields.
            expanded = try fields.map { field throws(S3Error) in
                HeaderField(field.name, try Self.expand(field.value, filename: filename))
            }
        }
        // S3 allows 20 KB for all fields together.
        var budget = TextBudget(of: "the form", bytesMax: FormDecoder.valueBytes)
        for field in expanded {
            try budget.check { try $0.charge(field.value, ofField: field.name) }
        }
        guard let key = expanded.first("key") else { throw .missingField("key") }
        guard !key.isEmpty else {
            throw .invalidArgument("User key must have a length greater than 0.", "key", fields.first("key") ?? "")
        }
        self.key = try RequestResource.key(Array(key.utf8))
        self.fields = expanded
    }

    /// Replaces the variable in one value.
    private static func expand(_ value: String, filename: String) throws(S3Error) -> String {
        let variable = Array("${filename}".utf8)
        let places = Array(value.utf8).ranges(of: variable).count
        guard places > 0 else { return value }
        // Many variables and a long name could produce a value of any length.
        let bytes = value.utf8.count + places * (filename.utf8.count - variable.count)
        guard bytes <= FormDecoder.valueBytes else {
            throw S3Error(.maxPostPreDataLengthExceeded)
        }
        return String(decoding: Array(value.utf8).replacing(variable, with: filename.utf8), as: UTF8.self)
    }

    /// The response that `success_action_redirect` and `success_action_status` select.
    ///
    /// A redirect that is not an absolute HTTP URL counts as absent. Source: S3 API Reference, "POST Object": "If
    /// Amazon S3 cannot interpret the URL, it acts as if the field is not present."
    var success: Success {
        for name in ["success_action_redirect", "redirect"] {
            if let text = self.fields.first(name), Self.isURL(text) { return .redirect(text) }
        }
        switch self.fields.first("success_action_status") {
        case "200": return .status(200)
        case "201": return .status(201)
        default: return .status(204)
        }
    }

    private static func isURL(_ text: String) -> Bool {
        guard text.utf8.allSatisfy({ $0 >= 0x20 && $0 != 0x7F }) else { return false }
        let start = String(decoding: text.utf8.prefix(8), as: UTF8.self).lowercased()
        guard let scheme = ["http://", "https://"].first(where: { start.hasPrefix($0) }) else { return false }
        let host = text.utf8.dropFirst(scheme.count).prefix { !"/?#".utf8.contains($0) }
        return !host.isEmpty
    }

    /// Fields with the names of headers.
    private static let headers: Set<String> = [
        "cache-control", "content-disposition", "content-encoding", "content-language", "content-md5", "content-type",
        "expires",
    ]
    /// Fields with a header's prefix that are not headers.
    private static let signature: Set<String> = [
        "x-amz-algorithm", "x-amz-credential", "x-amz-date", "x-amz-signature", "x-amz-tagging", "x-amz-trailer",
        "x-amz-content-sha256", "x-amz-acl", "x-amz-copy-source", SecurityToken.header,
    ]
    /// Headers of the POST request that stay in effect.
    private static let kept: Set<String> = [
        "host", "if-match", "if-none-match", "origin", "referer", "user-agent", "x-amz-expected-bucket-owner",
        "x-forwarded-proto",
    ]

    /// The headers of an equivalent PutObject.
    func headers(of request: GatewayRequest) throws(S3Error) -> [HeaderField] {
        var headers = request.headers.filter { Self.kept.contains($0.name) }
        headers += self.fields.filter { field in
            Self.headers.contains(field.name)
                || field.name.hasPrefix("x-amz-") && !Self.signature.contains(field.name)
                    && !Self.kept.contains(field.name)
        }.map { field in
            // S3 decodes no words in fields.
            field.name.hasPrefix(MetadataHeaders.prefix)
                ? HeaderField(field.name, EncodedWord.base64(field.value)) : field
        }
        if let acl = self.fields.first("acl") { headers.append(HeaderField("x-amz-acl", acl)) }
        if let tagging = self.fields.first("tagging") {
            let tags = try TagSet.read(document: Array(tagging.utf8), of: .object)
            let pairs = tags.map { tag in
                "\(PercentEncoding.encode(tag.key.utf8))=\(PercentEncoding.encode(tag.value.utf8))"
            }
            headers.append(HeaderField("x-amz-tagging", pairs.joined(separator: "&")))
        }
        return headers.effective
    }
}
