import HTTPServer
import NIOHTTP1
import ObjectStore
import S3Protocol
import StoreModel

/// The head of the response to GetObject and HeadObject, and the byte range that follows it.
///
/// A pure function of object and request, so that it can be fuzzed without a store (target `object-reads`).
///
/// Source: S3 API Reference, "GetObject"; RFC 9110, sections 13.2 and 14.
struct ObjectResponse {
    /// 200, 206 or 304.
    let status: HTTPResponseStatus
    /// All response headers except `Content-Length`.
    var headers: ResponseHeaders
    /// Offsets in the object, within its size.
    let range: Range<UInt64>

    /// Bytes of ``range``.
    var bytes: UInt64 { self.range.upperBound - self.range.lowerBound }

    /// - Throws: `PreconditionFailed`, `InvalidRange`, `InvalidPartNumber`, and `InvalidArgument` for parameters.
    init(
        _ summary: ObjectSummary,
        _ target: borrowing RequestTarget,
        _ request: borrowing [HeaderField],
        at now: CalendarTime,
        parts: PartList? = nil
    ) throws(S3Error) {
        let modified = summary.modified.calendarTime
        var headers = ResponseHeaders()
        headers.add(name: "ETag", value: "\"\(summary.etag)\"")
        headers.add(name: "Last-Modified", value: modified.httpDate)
        headers.add(name: "Accept-Ranges", value: "bytes")
        headers.addVersion(summary.name)
        // The expiry applies to the current version, which a version selected by id need not be.
        if target["versionId"] == nil { headers.addExpiry(summary.expiry) }
        guard try request.needsContent(etag: summary.etag, modified: modified, at: now) else {
            // A cache updates its copy with these. Source: RFC 9110, section 15.4.5.
            if let value = summary.metadata.cacheControl {
                headers.add(name: "Cache-Control", value: value)
            }
            if let value = summary.metadata.expires { headers.add(name: "Expires", value: value) }
            try headers.override(by: target, only: ["response-cache-control", "response-expires"])
            self.status = .notModified
            self.headers = headers
            self.range = 0..<0
            return
        }
        var part: ObjectPart?
        if target.contains("partNumber") {
            part = try ObjectPart(copy target, copy request, summary, parts)
        }
        let range =
            if let part {
                part.range
            } else {
                try request.range(of: summary.size, etag: summary.etag, modified: modified)
            }
        if let count = part?.count {
            headers.add(name: "x-amz-mp-parts-count", value: String(count))
        }
        if request.wantsChecksums {
            if let part { headers.addChecksums(of: part) }
            if part == nil, range ?? 0..<summary.size == 0..<summary.size {
                headers.addChecksums(summary.checksums)
            }
        }
        headers.addDescription(of: summary)
        headers.addReplication(of: summary)
        try headers.override(by: target)
        // `Content-Range` cannot describe an empty part: the response is then a complete one without content.
        let isPartial = range.map { !$0.isEmpty } ?? false
        if let range, isPartial { headers.addContentRange(range, of: summary.size) }
        self.status = isPartial ? .partialContent : .ok
        self.headers = headers
        self.range = range ?? 0..<summary.size
    }
}

extension [HeaderField] {
    /// Evaluates the conditions of a GET or a HEAD.
    ///
    /// - Returns: false if the client has the content already: 304 Not Modified.
    /// - Throws: `PreconditionFailed`.
    func needsContent(etag: String, modified: CalendarTime, at now: CalendarTime) throws(S3Error) -> Bool {
        let conditions = ReadConditions(reading: self)
        switch conditions.evaluate(etag: etag, modified: modified, now: now) {
        case .failed(let condition): throw .preconditionFailed(condition)
        case .notModified: return false
        case .holds: return true
        }
    }

    /// Parses `Range`; nil if the response is to have all bytes.
    ///
    /// `If-Range` is compared with `etag` and `modified`. Source: RFC 9110, section 13.1.5.
    ///
    /// - Returns: a range that is not empty.
    /// - Throws: `InvalidRange` if it contains none of the `size` bytes.
    func range(of size: UInt64, etag: String, modified: CalendarTime) throws(S3Error) -> Range<UInt64>? {
        guard let text = self.first("range"), let range = ByteRange(parsing: text) else { return nil }
        if let condition = self.first("if-range"), !condition.isEmpty {
            let isSame =
                if let time = CalendarTime(httpDate: condition) {
                    time == modified
                } else {
                    EntityTags(parsing: condition).matches(etag, strongly: true)
                }
            if !isSame { return nil }
        }
        guard let resolved = range.resolved(size: size) else {
            throw S3Error(.invalidRange, nil, [.init("ActualObjectSize", String(size)), .init("RangeRequested", text)])
        }
        return resolved
    }
}

extension ResponseHeaders {
    /// - Precondition: the range is not empty.
    mutating func addContentRange(_ range: Range<UInt64>, of size: UInt64) {
        self.add(name: "Content-Range", value: "bytes \(range.lowerBound)-\(range.upperBound - 1)/\(size)")
    }

    /// Adds the metadata that was stored with the object.
    fileprivate mutating func addDescription(of summary: ObjectSummary) {
        if !summary.tags.isEmpty {
            self.add(name: "x-amz-tagging-count", value: String(summary.tags.count))
        }
        if summary.storageClass != .standard {
            self.add(name: "x-amz-storage-class", value: summary.storageClass.rawValue)
        }
        MetadataHeaders.write(summary.metadata) { self.add(name: $0, value: $1) }
    }

    /// Replaces headers by the values of `response-…` parameters.
    fileprivate mutating func override(
        by target: RequestTarget,
        only names: Set<String> = S3Operation.overrides
    ) throws(S3Error) {
        for item in target.query where names.contains(item.name) {
            let value = try MetadataHeaders.checked(item.name, item.value, max: ObjectMetadata.headerBytes)
            self.replaceOrAdd(name: String(item.name.dropFirst("response-".utf8.count)), value: value)
        }
    }
}
