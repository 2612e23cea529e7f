import StoreModel

@testable import S3Gateway
@testable import S3Protocol

/// S3 headers, one on each line: ranges, conditions, times, metadata, tags, grants.
///
/// * A range is not empty and within the object; copies and reads parse it equally.
/// * A parsed time can be parsed from each of its formats.
/// * Accepted metadata is returned unchanged and cannot inject headers.
enum HeaderTarget {
    static func check(_ bytes: [UInt8]) throws {
        var input = FuzzInput(bytes)
        let headers = SignatureTarget.headers(&input)
        if let text = headers.first("range") { try Self.checkRange(text) }
        for name in ["if-modified-since", "x-amz-date", "date"] {
            guard let text = headers.first(name) else { continue }
            try Self.checkTime(text)
        }
        try Self.checkConditions(headers)
        try Self.checkMetadata(headers)
        if let tags = try? TagSet.read(headers) {
            try require(tags.count <= Limit.objectTags, "too many tags")
            let document = TagSet.document(tags)
            let again = try TagSet.read(document: document, of: .object)
            try require(again == tags, "the parsed tags differ")
        }
        _ = try? AccessHeaders.read(headers)
        _ = FormParameters(headers.first("content-type") ?? "")
        if let text = headers.first("x-amz-content-sha256"), let payload = try? PayloadHash(parsing: text) {
            try require(payload.text == text, "the payload hash differs")
        }
    }

    private static func checkRange(_ text: String) throws {
        let range = ByteRange(parsing: text)
        let copied = try? CopySourceRange(parsing: text)
        if copied != nil { try require(range != nil, "only copies accept the range \(text)") }
        for size in [0, 1, 2, 10, 1_000, 5 << 30, UInt64.max] {
            let bytes = range?.resolved(size: size)
            if let bytes {
                try require(!bytes.isEmpty && bytes.upperBound <= size, "outside of the object: \(text), \(size)")
            }
            if let copied, let part = try? copied.resolved(size: size) {
                try require(part == bytes, "copies read another range: \(text), \(size)")
            }
        }
        if let copied { try require(copied.bytes.lowerBound == copied.first, "the start differs") }
    }

    private static func checkTime(_ text: String) throws {
        let times = [CalendarTime(httpDate: text), CalendarTime(basic: text), CalendarTime(iso8601: text)]
        for time in times.compactMap(\.self) {
            try require(CalendarTime(basic: time.basic) == time, "basic: \(text), \(time.basic)")
            try require(CalendarTime(iso8601: time.iso8601) == time, "\(text), \(time.iso8601)")
            try require(CalendarTime(httpDate: time.httpDate) == time, "\(text), \(time.httpDate)")
        }
    }

    private static func checkConditions(_ headers: [HeaderField]) throws {
        let conditions = ReadConditions(reading: headers)
        let (modified, now) = (CalendarTime(seconds: 1_000_000_000), SignatureTarget.time)
        for etag in ["d41d8cd98f00b204e9800998ecf8427e", "x", ""] {
            _ = conditions.evaluate(etag: etag, modified: modified, now: now)
        }
        let condition = try? TargetCondition(headers)
        if let deletion = try? DeleteCondition(headers), !deletion.isAnyRequired {
            try require(deletion.target == condition, "the deletion has another condition")
        }
        guard case .matches(let etag)? = condition else { return }
        let tags = EntityTags(parsing: headers.first("if-match") ?? "")
        try require(tags.matches(etag, strongly: false), "a write is bound to another tag: \(etag)")
    }

    private static func checkMetadata(_ headers: [HeaderField]) throws {
        guard let metadata = try? MetadataHeaders.read(headers) else { return }
        try require(metadata.userBytes <= Limit.userMetadataBytes, "too much metadata")
        var written: [(name: String, value: String)] = []
        MetadataHeaders.write(metadata) { written.append(($0, $1)) }
        for header in written {
            let isSafe = header.value.utf8.allSatisfy { $0 >= 0x20 && $0 != 0x7F || $0 == 9 }
            try require(isSafe, "unsafe: \(header)")
        }
        var given = try MetadataHeaders.read(written.map { HeaderField($0.name, $0.value) })
        // Responses always have a content type.
        if metadata.contentType == nil { given.contentType = nil }
        try require(given == metadata, "the returned metadata differs: \(metadata), \(given)")
        try require(try ObjectMetadata(decoding: metadata.encoded) == metadata, "the encoded metadata differs")
    }
}
