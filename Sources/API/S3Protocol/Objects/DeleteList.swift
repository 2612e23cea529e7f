import StoreModel

/// The body of DeleteObjects.
///
/// Source: S3 API Reference, "DeleteObjects".
package struct DeleteList: Hashable, Sendable {
    /// Largest body, in bytes (4 MiB): 1,000 keys of 1,024 bytes, most characters escaped.
    package static let bodyBytes = 4 << 20
    /// Maximum number of keys.
    package static let keysMax = 1_000

    package struct Entry: Hashable, Sendable {
        package let key: String
        package let version: String?
        /// The unparsed value, for policies.
        package let etag: String?
        /// `ETag`, `Size` and `LastModifiedTime`.
        package let condition: DeleteCondition
    }

    package let entries: [Entry]
    /// Whether the response lists only failures.
    package let isQuiet: Bool

    package init(parsing body: [UInt8]) throws(S3Error) {
        // Keys are handled as bytes, and one that is somewhat too long gets an error of its own.
        let limits = XMLNode.TextLimits(text: 4 * Limit.keyBytes, sum: Self.keysMax * Limit.keyBytes)
        let root = try XMLNode(parsing: body, limits: limits)
        guard root.name == "Delete" else { throw S3Error(.malformedXML) }
        var entries: [Entry] = []
        for node in root.children where node.name == "Object" {
            guard let key = node["Key"], !key.isEmpty, let condition = DeleteCondition(node) else {
                throw S3Error(.malformedXML)
            }
            entries.append(Entry(key: key, version: node["VersionId"], etag: node["ETag"], condition: condition))
        }
        guard !entries.isEmpty else { throw S3Error(.malformedXML) }
        guard entries.count <= Self.keysMax else { throw .tooMany("keys", atMost: Self.keysMax) }
        self.entries = entries
        self.isQuiet = root["Quiet"] == "true"
    }
}
