package import StoreModel

/// Parses and writes sets of tags: XML documents and the header `x-amz-tagging`.
///
/// Source: S3 API Reference, "PutObjectTagging", "PutBucketTagging"; S3 User Guide, "Categorizing your storage using
/// tags".
package enum TagSet {
    package static let header = "x-amz-tagging"

    /// The header that gives these tags to a new object; none without tags.
    package static func headers(_ tags: [Tag]) -> [HeaderField] {
        let pairs = tags.map { "\(PercentEncoding.encode($0.key.utf8))=\(PercentEncoding.encode($0.value.utf8))" }
        return tags.isEmpty ? [] : [HeaderField(Self.header, pairs.joined(separator: "&"))]
    }

    /// What the tags belong to.
    package enum Subject: Hashable, Sendable {
        case object
        case bucket

        /// Maximum number of tags of one object or bucket.
        var tagsMax: Int { self == .object ? Limit.objectTags : 50 }

        fileprivate var tooMany: String {
            self == .object
                ? "Object tags cannot be greater than \(self.tagsMax)"
                : "Bucket tag count cannot be greater than \(self.tagsMax)"
        }

        /// The error for keys that are reserved for AWS.
        fileprivate var reserved: String {
            self == .object
                ? "Your TagKey cannot be prefixed with aws:" : "System tags cannot be added/updated by requester"
        }
    }

    private static let symbols = Set("+-=._:/@".unicodeScalars)

    /// Parses `x-amz-tagging`: `kind=cat&colour=black`, encoded like a query; no tags if absent.
    package static func read(_ headers: [HeaderField]) throws(S3Error) -> [Tag] {
        guard let text = headers.first(Self.header), !text.isEmpty else { return [] }
        let isQuery = text.utf8.split(separator: UInt8(ascii: "&")).allSatisfy { pair in
            pair.count { $0 == UInt8(ascii: "=") } <= 1
        }
        let items = isQuery ? try? RequestTarget.items(ofQuery: ArraySlice(text.utf8)) : nil
        guard let items, Set(items.map { ExactText($0.name) }).count == items.count else {
            throw .invalidArgument(
                "The header 'x-amz-tagging' shall be encoded as UTF-8 then URLEncoded URL query "
                    + "parameters without tag name duplicates.",
                Self.header,
                text
            )
        }
        var budget = TextBudget(of: "the tags", bytesMax: 2 * Limit.objectTags * Limit.keyBytes)
        for text in items.flatMap({ [$0.name, $0.value] }) {
            try budget.check { try $0.charge(text, named: "a tag", upTo: Limit.keyBytes) }
        }
        let tags = items.map { Tag(key: $0.name, value: $0.value) }.sorted {
            ExactText($0.key) < ExactText($1.key)
        }
        try Self.check(tags, of: .object)
        return tags
    }

    /// Parses a `Tagging` document.
    package static func read(document: [UInt8], of subject: Subject) throws(S3Error) -> [Tag] {
        let root = try XMLNode(parsing: document)
        if root.name == "Tagging", root.children.isEmpty, root.text.allSatisfy(\.isWhitespace) {
            return []
        }
        guard root.name == "Tagging", root.children.count == 1, let set = root.children.first, set.name == "TagSet"
        else { throw S3Error(.malformedXML) }
        return try Self.read(set, of: subject)
    }

    /// Parses an element with a `Tag` for each tag.
    package static func read(_ set: XMLNode, of subject: Subject) throws(S3Error) -> [Tag] {
        guard set.children.count <= subject.tagsMax else {
            throw S3Error(.badRequest, subject.tooMany)
        }
        var tags: [Tag] = []
        for node in set.children {
            guard node.name == "Tag", let key = node["Key"], let value = node["Value"] else {
                throw S3Error(.malformedXML)
            }
            tags.append(Tag(key: key, value: value))
        }
        try Self.check(tags, of: subject)
        return tags
    }

    private static func check(_ tags: [Tag], of subject: Subject) throws(S3Error) {
        guard tags.count <= subject.tagsMax else { throw S3Error(.badRequest, subject.tooMany) }
        var keys: Set<ExactText> = []
        for tag in tags {
            func invalidKey(_ message: String? = nil) -> S3Error {
                S3Error(.invalidTag, message, [.init("TagKey", tag.key)])
            }
            guard keys.insert(ExactText(tag.key)).inserted else {
                throw invalidKey("Cannot provide multiple Tags with the same key")
            }
            guard !tag.key.lowercased().hasPrefix("aws:") else {
                throw invalidKey(subject.reserved)
            }
            guard (1...Tag.keyCharacters).contains(tag.key.count), Self.isPlain(tag.key) else { throw invalidKey() }
            guard tag.value.count <= Tag.valueCharacters, Self.isPlain(tag.value) else {
                throw S3Error(
                    .invalidTag,
                    "The TagValue you have provided is invalid",
                    [.init("TagKey", tag.key), .init("TagValue", tag.value)]
                )
            }
        }
    }

    private static func isPlain(_ text: String) -> Bool {
        // Limits characters that consist of many code points: at most four bytes each on average.
        text.utf8.count <= 4 * text.count
            && text.unicodeScalars.allSatisfy { scalar in
                Self.symbols.contains(scalar) || scalar.properties.isAlphabetic || scalar.properties.numericType != nil
                    || scalar.properties.isWhitespace || scalar.properties.generalCategory == .nonspacingMark
                    || scalar.properties.generalCategory == .spacingMark
            }
    }

    package static func document(_ tags: [Tag]) -> [UInt8] {
        XMLWriter.document("Tagging") { writer in
            writer.element("TagSet") { writer in
                for tag in tags {
                    writer.element("Tag") { writer in
                        writer.element("Key", tag.key)
                        writer.element("Value", tag.value)
                    }
                }
            }
        }
    }
}
