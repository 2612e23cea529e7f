/// Bounds the text beyond ASCII in one part of a request: that of each value, and the sum.
///
/// The time in which a `String` is compared or hashed is linear only for ASCII. So each parser charges a value here as
/// soon as it has decoded it, before anything compares it. All amounts are bytes of UTF-8 above 0x7F; ASCII costs
/// nothing. Source: docs/reference/limits.md, "Text beyond ASCII".
package struct TextBudget: Sendable {
    /// A value, or the sum of all values, has more text beyond ASCII than is allowed.
    package struct Exceeded: Error, Hashable, CustomStringConvertible {
        /// The field or the part of the request that is too long.
        package let subject: String
        package let bytesMax: Int

        package var description: String {
            "too much text beyond ASCII in \(self.subject) (valid: at most \(self.bytesMax) bytes)"
        }
    }

    /// The limit of a protocol field, such as an id, a date or a keyword.
    ///
    /// Its valid values are ASCII. A short invalid one passes, so that it gets the answer of S3, which for example
    /// ignores a date in another language.
    package static let fieldBytes = 256
    /// The limit of all headers together, and that of a query: S3 allows 8 KB for the whole head.
    package static let headBytes = 8 << 10

    private let part: String
    private let bytesMax: Int
    private var spent = 0

    /// `part` names the part of the request in errors: "the query".
    package init(of part: String, bytesMax: Int) {
        self.part = part
        self.bytesMax = bytesMax
    }

    /// Charges a value that may have `limit` bytes; `name` describes it in errors.
    package mutating func charge(_ value: String, named name: String, upTo limit: Int) throws(Exceeded) {
        guard !value.isASCII else { return }
        // The replacement character stands for one byte of a header that is not UTF-8.
        let bytes = value.unicodeScalars.reduce(0) { sum, scalar in
            sum + (scalar.isASCII ? 0 : scalar == "\u{FFFD}" ? 1 : scalar.utf8.count)
        }
        try self.charge(bytes: bytes, named: name, upTo: limit)
    }

    /// Charges the value of a header, a query parameter or a form field, whose name sets its limit.
    package mutating func charge(_ value: String, ofField name: String) throws(Exceeded) {
        guard !value.isASCII else { return }
        // A name beyond ASCII may be that of a protocol field once it is in lower case.
        let lowerCase = name.lowercased()
        let isProtocolField = lowerCase.isASCII && Self.isProtocolField(lowerCase)
        try self.charge(value, named: name, upTo: isProtocolField ? Self.fieldBytes : .max)
    }

    private mutating func charge(bytes: Int, named name: String, upTo limit: Int) throws(Exceeded) {
        assert(bytes >= 0, "A charge never adds to the budget.")
        guard bytes <= limit else { throw Exceeded(subject: name, bytesMax: limit) }
        self.spent += bytes
        guard self.spent <= self.bytesMax else {
            throw Exceeded(subject: self.part, bytesMax: self.bytesMax)
        }
    }
}

// MARK: - Protocol fields

extension TextBudget {
    private static let protocolPrefixes = [
        "x-amz-", "x-triolet-", "x-tigris-", "amz-sdk-", "access-control-", "if-", "max-", "triolet-",
    ]

    private static let protocolNames: Set<String> = [
        // Headers.
        "authorization", "connection", "content-md5", "date", "expect", "forwarded", "host", "origin", "range",
        "transfer-encoding", "upgrade", "x-forwarded-for", "x-forwarded-proto",
        // Query parameters.
        "awsaccesskeyid", "bucket-region", "continuation-token", "encoding-type", "events", "fetch-owner", "list-type",
        "part-number-marker", "partnumber", "permissions", "signature", "upload-id-marker", "uploadid", "version",
        "version-id-marker", "versionid",
        // Form fields.
        "acl", "bucket", "policy", "success_action_status",
    ]

    /// These fields have the prefix of a protocol field, but hold keys or other text of users.
    private static let textNames: Set<String> = [
        "x-amz-copy-source", "x-amz-rename-source", "x-amz-tagging", "x-amz-user-agent",
        "x-amz-website-redirect-location",
    ]

    /// Whether code compares the value of a field as a `String`; all others it handles as bytes.
    private static func isProtocolField(_ name: String) -> Bool {
        if Self.textNames.contains(name) || name.hasPrefix("x-amz-meta-") { return false }
        return Self.protocolNames.contains(name) || Self.protocolPrefixes.contains(where: name.hasPrefix)
    }
}

// MARK: - JSON

extension TextBudget {
    /// The limit of a member's name: a condition of a policy can name the key of a tag.
    private static let memberNameBytes = 4 * Tag.keyCharacters

    /// Charges all strings of a JSON document, before a parser hashes the names of its members.
    ///
    /// An escape counts as the bytes that it stands for. Each value may have `limit` bytes.
    package mutating func charge(json bytes: [UInt8], valuesUpTo limit: Int) throws(Exceeded) {
        // `JSONDecoder` also reads UTF-16 and UTF-32, which have zero bytes and would evade this.
        guard !bytes.contains(0) else {
            throw Exceeded(subject: "JSON that is not UTF-8", bytesMax: 0)
        }
        var rest = bytes[...]
        while let quote = rest.firstIndex(of: UInt8(ascii: "\"")) {
            rest = rest[(quote + 1)...]
            let count = Self.skipString(in: &rest)
            if rest.first(where: { $0 > 0x20 }) == UInt8(ascii: ":") {
                try self.charge(bytes: count, named: "a name", upTo: Self.memberNameBytes)
            } else {
                try self.charge(bytes: count, named: "a string", upTo: limit)
            }
        }
    }

    /// Removes a string and its closing quotation mark, and returns its bytes beyond ASCII.
    private static func skipString(in rest: inout ArraySlice<UInt8>) -> Int {
        var count = 0
        while let byte = rest.popFirst(), byte != UInt8(ascii: "\"") {
            if byte > 0x7F { count += 1 }
            guard byte == UInt8(ascii: "\\"), rest.popFirst() == UInt8(ascii: "u") else { continue }
            switch UInt16(String(decoding: rest.prefix(4), as: UTF8.self), radix: 16) ?? .max {
            case ..<0x80: break
            // Two surrogates stand for four bytes.
            case ..<0x800, 0xD800..<0xE000: count += 2
            default: count += 3
            }
        }
        return count
    }
}
