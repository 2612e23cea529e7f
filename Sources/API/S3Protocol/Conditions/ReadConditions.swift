/// Conditions of a GET or HEAD, or on the source of a copy.
///
/// Evaluation order: If-Match, otherwise If-Unmodified-Since; then If-None-Match, otherwise If-Modified-Since. Times
/// are compared in whole seconds; invalid times are ignored, and so is an If-Modified-Since in the future.
/// Source: RFC 9110, section 13.2.2; S3 API Reference, "GetObject" and "CopyObject".
package struct ReadConditions: Hashable, Sendable {
    private let ifMatch: EntityTags?
    private let ifUnmodifiedSince: CalendarTime?
    private let ifNoneMatch: EntityTags?
    private let ifModifiedSince: CalendarTime?
    /// The prefix of the headers' names, for errors.
    private let prefix: String

    package enum Outcome: Hashable, Sendable {
        case holds
        /// If-None-Match or If-Modified-Since is false: the reader has the content already.
        case notModified(String)
        /// If-Match or If-Unmodified-Since is false.
        case failed(String)
    }

    /// Parses the conditions of a GET or HEAD.
    package init(reading headers: [HeaderField]) { self.init(headers, prefix: "") }

    /// Parses the conditions on the source of a copy, such as `x-amz-copy-source-if-match`.
    package init(copying headers: [HeaderField]) {
        self.init(headers, prefix: "x-amz-copy-source-")
    }

    /// Parses the conditions on the source of a rename, such as `x-amz-rename-source-if-match`.
    package init(renaming headers: [HeaderField]) {
        self.init(headers, prefix: "x-amz-rename-source-")
    }

    private init(_ headers: [HeaderField], prefix: String) {
        self.prefix = prefix
        // Most requests have no condition, and need none of the names.
        let start: HeaderField.Prefix = prefix.isEmpty ? .condition : .amazon
        let isConditional = headers.indices.contains { headers[$0].prefix == start }
        func value(_ name: String) -> String? { isConditional ? headers.first(prefix + name) : nil }
        self.ifMatch = value("if-match").map(EntityTags.init(parsing:))
        self.ifNoneMatch = value("if-none-match").map(EntityTags.init(parsing:))
        self.ifUnmodifiedSince = value("if-unmodified-since").flatMap(CalendarTime.init(httpDate:))
        self.ifModifiedSince = value("if-modified-since").flatMap(CalendarTime.init(httpDate:))
    }

    /// Whether the object's ETag or time is compared, and not only its existence.
    package var comparesObject: Bool {
        let isAny = [self.ifMatch, self.ifNoneMatch].allSatisfy { $0 == nil || $0 == .any }
        return !isAny || self.ifUnmodifiedSince != nil || self.ifModifiedSince != nil
    }

    package func evaluate(etag: String, modified: CalendarTime, now: CalendarTime) -> Outcome {
        if let ifMatch {
            // As in S3, a weak tag matches: a proxy that compresses a response weakens its tag.
            if !ifMatch.matches(etag, strongly: false) { return .failed("\(self.prefix)If-Match") }
        } else if let ifUnmodifiedSince, modified > ifUnmodifiedSince {
            return .failed("\(self.prefix)If-Unmodified-Since")
        }
        if let ifNoneMatch {
            if ifNoneMatch.matches(etag, strongly: false) {
                return .notModified("\(self.prefix)If-None-Match")
            }
        } else if let ifModifiedSince, ifModifiedSince <= now, modified <= ifModifiedSince {
            return .notModified("\(self.prefix)If-Modified-Since")
        }
        return .holds
    }
}
