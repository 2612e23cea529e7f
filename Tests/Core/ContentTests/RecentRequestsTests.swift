import Content
import StoreModel
import Testing

@testable import Register

/// Deduplication inside changes: docs/protocol/idempotency.md.
struct RecentRequestsTests {
    private static let start = version(0).modified

    private func name(_ number: UInt64) -> IdempotencyKey { IdempotencyKey(high: 1, low: number) }

    private func request(
        _ kind: PutChange.Request.Kind,
        _ number: UInt64 = 1,
        after microseconds: UInt64 = 0
    ) -> PutChange.Request {
        let began = HybridTime(microseconds: Self.start.microseconds + microseconds)
        return PutChange.Request(kind, RequestTry(self.name(number)), began: began)
    }

    private func put(_ number: UInt64, _ condition: WriteCondition = .none) -> PutChange {
        PutChange(version(number), condition: condition, request: self.request(.put, number))
    }

    /// Applies a change as a proposer does.
    @discardableResult
    private func apply<Change: RegisterChange>(
        _ change: Change,
        to value: inout RegisterValue?
    ) throws -> Change.Outcome? {
        switch try change.apply(to: value, ballot: ballot(9)) {
        case .keep(let outcome): return outcome
        case .retry: return nil
        case .write(let body, let hasGarbage, _, let requests, let outcome):
            let next = RegisterValue.following(
                value,
                operation: OperationID(1),
                body: body,
                hasGarbage: hasGarbage,
                requests: requests
            )
            value = try RegisterValue(decoding: next.encoded)
            return outcome
        }
    }

    private func isRepeated(_ change: PutChange, on value: RegisterValue?) throws -> Bool {
        if case .keep(.repeated) = try change.apply(to: value, ballot: ballot(9)) {
            true
        } else {
            false
        }
    }

    @Test("Two tries in one proposal have one effect, and the second is not refused")
    func combined() throws {
        var value: RegisterValue?
        let change = CombinedChange([self.put(1, .absent), self.put(2), self.put(1, .absent)])
        let results = try #require(try self.apply(change, to: &value))
        guard case .kept(let outcome)? = results[2], case .repeated(let first)? = outcome as? PutChange.Outcome else {
            Issue.record("\(results)")
            return
        }
        #expect(first.version == entry(1))
        #expect(try ObjectRecord(value).current?.id == entry(2))
        #expect(value?.recentRequests.count == 2)
    }

    @Test("A key remembers a request until 64 later ones have changed it")
    func count() throws {
        var value: RegisterValue?
        try self.apply(CombinedChange((1...64).map { self.put($0) }), to: &value)
        // Changes without a key take no place.
        try self.apply(PutChange(version(100), condition: .none), to: &value)
        #expect(try self.isRepeated(self.put(1), on: value))
        try self.apply(self.put(65), to: &value)
        #expect(try !self.isRepeated(self.put(1), on: value))
        #expect(try self.isRepeated(self.put(2), on: value))
    }

    @Test("A key remembers a request for 5 minutes, and its next change removes it")
    func age() throws {
        var value: RegisterValue?
        try self.apply(self.put(1), to: &value)
        // The arrival of the retry counts, not the end of its body.
        var slow = version(1)
        slow.modified = HybridTime(microseconds: 3_600_000_000)
        for (age, isFound) in [(UInt64(300_000_000), true), (300_000_001, false)] {
            let again = PutChange(slow, condition: .none, request: self.request(.put, after: age))
            #expect(try self.isRepeated(again, on: value) == isFound)
        }
        try self.apply(DeleteChange(condition: .none, now: slow.modified), to: &value)
        #expect(value?.encoded.first == 1)
    }

    @Test("A tombstone remembers the requests of its key")
    func tombstone() throws {
        var value: RegisterValue?
        try self.apply(self.put(1), to: &value)
        try self.apply(DeleteChange(condition: .none, now: Self.start), to: &value)
        #expect(value?.isTombstone == true)
        #expect(try self.isRepeated(self.put(1), on: value))
    }

    @Test("The longest request, a copy of a version in 10,000 parts, takes 98 bytes")
    func size() throws {
        var copied = version(1)
        copied.etag = String(repeating: "a", count: 32) + "-10000"
        var value: RegisterValue?
        let request = self.request(.copy(source: .id(entry(7))))
        try self.apply(PutChange(copied, condition: .none, request: request), to: &value)
        #expect(value?.recentRequests.byteCount == 98)
    }

    @Test("Forwarded changes carry their requests", arguments: [nil, VersionName.null, .id(entry(7))])
    func forwarded(source: VersionName?) throws {
        for request in [nil, self.request(.put), self.request(.copy(source: source))] {
            let change = PutChange(version(1), condition: .absent, request: request)
            #expect(try PutChange(decoding: change.encoded).request == request)
        }
        let deletion = DeleteChange(condition: .none, now: Self.start, attempt: RequestTry(self.name(1), isFirst: true))
        #expect(try DeleteChange(decoding: deletion.encoded).attempt == deletion.attempt)
    }

    @Test("Tables with wrong lengths or too many requests are refused")
    func malformed() {
        let request = [24] + [UInt8](repeating: 0, count: 24)
        let tooMany = Array(repeatElement(request, count: 65).joined())
        for bytes in [[1, 0], Array(request.dropLast()), request + [24], tooMany] {
            var writer = ByteWriter()
            writer.writeBytes(bytes)
            #expect(throws: RecordError.self) { try RecentRequests(decoding: writer.bytes) }
        }
    }
}
