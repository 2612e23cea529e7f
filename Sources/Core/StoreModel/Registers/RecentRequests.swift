/// Deduplication table of a key: the requests that have lately changed it, oldest first.
///
///     u32 length | for each: u8 length, recent request
///
/// At most ``Limit/recentRequests``. They stay encoded, since replicas and readers pass them on unread, and a change
/// needs at most one. Source: docs/protocol/idempotency.md.
package struct RecentRequests: Hashable, Sendable, BinaryRecord {
    /// Longest table, in bytes: with the longest ETag a request takes 124.
    private static let bytesMax = Limit.recentRequests * 128
    /// Bytes of the idempotency key and the time, with which each request begins.
    private static let headBytes = 24

    private var bytes: [UInt8] = []

    package init() {}

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.bytes = try reader.readBytes(limit: Self.bytesMax)
        var start = 0
        var count = 0
        while start < self.bytes.count {
            guard (Self.headBytes..<128).contains(Int(self.bytes[start])) else {
                throw .invalid("length of a recent request")
            }
            start = self.end(of: start)
            count += 1
        }
        guard start == self.bytes.count else { throw .invalid("length of recent requests") }
        guard count <= Limit.recentRequests else {
            throw .tooMany(count: count, limit: Limit.recentRequests)
        }
    }

    package func encode(into writer: inout ByteWriter) { writer.writeBytes(self.bytes) }

    package var isEmpty: Bool { self.bytes.isEmpty }

    package var byteCount: Int { self.bytes.count }

    package var count: Int { self.starts.count { _ in true } }

    /// Whether a request has taken effect after this time.
    package func hasAny(after time: HybridTime) -> Bool {
        self.starts.contains { self.word(2, of: $0) > time.microseconds }
    }

    /// The first try of a request, unless it had expired at `now`.
    ///
    /// `etag` is that of the request's content, which the first try must have had, too; nil if it brings none.
    package func find(
        _ key: IdempotencyKey,
        etag: String? = nil,
        at now: HybridTime
    ) throws(RecordError) -> RecentRequest? {
        for start in self.starts {
            guard self.key(at: start) == key, !self.isExpired(start, at: now) else { continue }
            let encoded = Array(self.bytes[(start + 1)..<self.end(of: start)])
            let request = try RecentRequest(decoding: encoded)
            if request.etag == etag ?? request.etag { return request }
        }
        return nil
    }

    /// The table without its expired requests, and with a new one.
    ///
    /// The new request replaces the one with its key; otherwise the oldest makes room for it.
    package func adding(_ request: RecentRequest?, at now: HybridTime) -> RecentRequests {
        var table = self
        if let request, let old = self.starts.first(where: { self.key(at: $0) == request.key }) {
            table.bytes.removeSubrange(old..<self.end(of: old))
        }
        var start = request != nil && table.count == Limit.recentRequests ? table.end(of: 0) : 0
        while start < table.bytes.count, table.isExpired(start, at: now) {
            start = table.end(of: start)
        }
        guard start > 0 || request != nil else { return self }
        table.bytes.removeFirst(start)
        if let encoded = request?.encoded {
            table.bytes.append(UInt8(encoded.count))
            table.bytes += encoded
        }
        assert(table.count <= Limit.recentRequests, "Recent requests are bounded.")
        assert(table.byteCount <= Self.bytesMax, "The table can be decoded.")
        return table
    }

    /// The offset of each request.
    private var starts: some Sequence<Int> {
        sequence(state: 0) { (next: inout Int) -> Int? in
            guard next < self.bytes.count else { return nil }
            defer { next = self.end(of: next) }
            return next
        }
    }

    private func end(of start: Int) -> Int { start + 1 + Int(self.bytes[start]) }

    private func key(at start: Int) -> IdempotencyKey {
        IdempotencyKey(high: self.word(0, of: start), low: self.word(1, of: start))
    }

    private func isExpired(_ start: Int, at now: HybridTime) -> Bool {
        let time = self.word(2, of: start)
        return now.microseconds > time && now.microseconds - time > Limit.recentRequestSeconds * 1_000_000
    }

    /// One of the first three integers of the request at `start`.
    private func word(_ index: Int, of start: Int) -> UInt64 {
        assert(8 * index < Self.headBytes, "Each request has these bytes.")
        let offset = start + 1 + 8 * index
        return (offset..<offset + 8).reduce(0) { $0 << 8 | UInt64(self.bytes[$1]) }
    }
}
