/// The headers with which a client joins objects by part copies; extensions of S3.
///
/// Source: docs/reference/appends.md, "Join objects".
package enum JoinHeader: String, Sendable {
    /// CompleteMultipartUpload accepts parts of any size.
    case smallParts = "x-triolet-small-parts"
    /// CompleteMultipartUpload replaces only an object that has the tags of the upload.
    case sameTags = "x-triolet-if-same-tags"
    /// HeadObject answers, in a header of this name, where part copies have to begin so that no content moves.
    case partCuts = "x-triolet-part-cuts"

    /// The header as a request has it.
    package var field: HeaderField { HeaderField(self.rawValue, "true") }

    /// - Throws: `InvalidArgument` for another value than `true` and `false`.
    package func isSet(in headers: [HeaderField]) throws(S3Error) -> Bool {
        guard let text = headers.first(self.rawValue) else { return false }
        guard let isSet = Bool(text) else {
            throw .invalidArgument("Invalid \(self.rawValue) (valid: true, false).", self.rawValue, text)
        }
        return isSet
    }
}
