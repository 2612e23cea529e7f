package import StoreModel

/// The source of a copy: the value of `x-amz-copy-source`.
///
/// The only parser for all copies, so that exactly the object that was authorized is read. Never normalised: `//`, a
/// leading and a trailing slash are parts of the key.
package struct CopySource: Hashable, Sendable {
    package let bucket: BucketName
    package let key: ObjectKey
    /// Nil for the current version.
    package let version: String?

    static let header = "x-amz-copy-source"

    /// The current version of an object.
    package init(_ bucket: BucketName, _ key: ObjectKey) {
        self.bucket = bucket
        self.key = key
        self.version = nil
    }

    /// Parses `bucket/key`, `/bucket/key` or `bucket%2Fkey`, with or without `?versionId=`.
    ///
    /// The version is removed before decoding: clients encode the `?` of a key that ends with such a text. Decoded
    /// once, with `+` as a space.
    package init(parsing text: String) throws(S3Error) {
        guard !text.isEmpty else {
            throw Self.invalid("Copy Source must mention the source bucket and key: sourcebucket/sourcekey.")
        }
        guard !text.utf8.starts(with: "arn:".utf8) else {
            throw Self.invalid("Invalid copy source bucket name")
        }
        var rest = Array(text.utf8)[...]
        rest = rest.dropFirst(Self.separatorLength(rest))
        self.version = try Self.cutVersion(from: &rest)
        guard let separator = rest.indices.first(where: { Self.separatorLength(rest[$0...]) > 0 }) else {
            let isWellFormed = PercentEncoding.decode(rest) != nil
            throw Self.invalid("Invalid copy source \(isWellFormed ? "object key" : "encoding")")
        }
        guard let bucketBytes = PercentEncoding.decode(rest[..<separator], plusIsSpace: true),
            let keyBytes = PercentEncoding.decode(
                rest[separator...].dropFirst(Self.separatorLength(rest[separator...])),
                plusIsSpace: true
            ), let keyText = String(validating: keyBytes, as: UTF8.self)
        else { throw Self.invalid("Invalid copy source encoding") }
        guard let bucket = BucketName(String(decoding: bucketBytes, as: UTF8.self)) else {
            throw Self.invalid("Invalid copy source bucket name")
        }
        guard let key = ObjectKey(keyText) else {
            throw Self.invalid("Invalid copy source object key")
        }
        self.bucket = bucket
        self.key = key
    }

    /// The length of the slash at the beginning, encoded or not; 0 if there is none.
    private static func separatorLength(_ text: ArraySlice<UInt8>) -> Int {
        if text.first == 0x2F { return 1 }
        guard text.first == 0x25 else { return 0 }
        return text.starts(with: "%2F".utf8) || text.starts(with: "%2f".utf8) ? 3 : 0
    }

    /// Removes the version after the last `?versionId=`.
    private static func cutVersion(from text: inout ArraySlice<UInt8>) throws(S3Error) -> String? {
        guard text.contains(0x3F) else { return nil }
        let mark = Array("?versionId=".utf8)
        guard let start = text.indices.last(where: { text[$0...].starts(with: mark) }) else { return nil }
        guard let bytes = PercentEncoding.decode(text[start...].dropFirst(mark.count)) else {
            throw Self.invalid("Invalid copy source encoding")
        }
        text = text[..<start]
        let version = String(decoding: bytes, as: UTF8.self)
        var budget = TextBudget(of: Self.header, bytesMax: TextBudget.fieldBytes)
        try budget.check { try $0.charge(version, ofField: "versionId") }
        return version
    }

    private static func invalid(_ message: String) -> S3Error {
        .invalidArgument(message, Self.header, Self.header)
    }
}
