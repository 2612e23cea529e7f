/// The header with which CompleteMultipartUpload accepts parts of any size; an extension of S3.
///
/// Source: docs/reference/appends.md, "Join objects".
package enum SmallPartsHeader {
    package static let name = "x-triolet-small-parts"

    /// Whether the header lifts the minimum size of parts.
    ///
    /// - Throws: `InvalidArgument` for another value than `true` and `false`.
    package static func read(_ headers: [HeaderField]) throws(S3Error) -> Bool {
        guard let text = headers.first(Self.name) else { return false }
        guard let isAllowed = Bool(text) else {
            throw .invalidArgument("Invalid \(Self.name) (valid: true, false).", Self.name, text)
        }
        return isAllowed
    }
}
