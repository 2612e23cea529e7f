/// Conditions of a deletion: headers of DeleteObject, or elements of an entry of DeleteObjects.
///
/// S3 compares sizes and times only in directory buckets, this server in all buckets.
/// Source: S3 API Reference, "DeleteObject" and "ObjectIdentifier"; S3 User Guide, "How to perform conditional
/// deletes".
package struct DeleteCondition: Hashable, Sendable {
    /// The conditions that all writes can have.
    package private(set) var target = TargetCondition.none
    /// `If-Match: *`: the object must exist.
    package private(set) var isAnyRequired = false
    /// In bytes.
    package private(set) var size: UInt64?
    /// Compared in whole seconds.
    package private(set) var modified: CalendarTime?

    package static let none = DeleteCondition()

    /// No object has a longer tag, and a body has room for a list of two million short ones.
    private static let etagBytesMax = 256
    private static let sizeHeader = "x-amz-if-match-size"
    private static let timeHeader = "x-amz-if-match-last-modified-time"

    private init() {}

    /// Parses the headers of DeleteObject.
    package init(_ headers: [HeaderField]) throws(S3Error) {
        if let text = headers.first("if-match"), headers.first("if-none-match") == nil,
            EntityTags(parsing: text) == .any
        {
            self.isAnyRequired = true
        } else {
            self.target = try TargetCondition(headers)
        }
        if let text = headers.first(Self.sizeHeader) {
            guard let bytes = UInt64(text) else {
                throw .invalidArgument("Invalid size (valid: a number of bytes).", Self.sizeHeader, text)
            }
            self.size = bytes
        }
        if let text = headers.first(Self.timeHeader) {
            guard let time = Self.time(text) else {
                throw .invalidArgument("Invalid time (valid: an HTTP date).", Self.timeHeader, text)
            }
            self.modified = time
        }
    }

    /// Parses an `Object` element; nil if one of its conditions is invalid, and so cannot hold.
    init?(_ node: XMLNode) {
        if let text = node["ETag"] {
            guard text.utf8.count <= Self.etagBytesMax else { return nil }
            switch EntityTags(parsing: text) {
            case .any: self.isAnyRequired = true
            case .list(let tags):
                guard tags.count == 1 else { return nil }
                self.target = .matches(etag: tags[0].value)
            }
        }
        if let text = node["Size"] {
            guard let bytes = UInt64(text) else { return nil }
            self.size = bytes
        }
        if let text = node["LastModifiedTime"] {
            guard let time = Self.time(text) else { return nil }
            self.modified = time
        }
    }

    /// The first header, as errors name it; nil if there is no condition.
    package var header: String? {
        if self.isAnyRequired { return "If-Match" }
        if let header = self.target.header { return header }
        if self.size != nil { return Self.sizeHeader }
        return self.modified == nil ? nil : Self.timeHeader
    }

    /// Whether the object's ETag, size or time is compared: the sender then needs the right to read it.
    package var comparesObject: Bool {
        self.target.comparesObject || self.size != nil || self.modified != nil
    }

    private static func time(_ text: String) -> CalendarTime? {
        CalendarTime(httpDate: text) ?? CalendarTime(iso8601: text)
    }
}
