import Content
import Register
import StoreModel
import Testing

struct RenameChangeTests {
    private static let source = objectKey("old")
    private static let target = objectKey("new")
    private static let now = HybridTime(microseconds: 5_000)

    private static func objectKey(_ text: String) -> ObjectKey {
        guard let key = ObjectKey(text) else { preconditionFailure("No key: \(text)") }
        return key
    }

    private static func value(_ versions: [Version], pending: PendingRename? = nil, fence: UInt64 = 0) -> RegisterValue
    {
        var record = ObjectRecord(versions: versions, garbage: [], modified: HybridTime(microseconds: 9))
        record.pending = pending
        record.fence = fence
        return RegisterValue.after(nil, body: record.encoded)
    }

    private static func incoming(_ number: UInt64, _ manifest: UInt64 = 1) -> IncomingVersion {
        IncomingVersion(version(number, of: manifestID(manifest), upTo: 10), from: Self.source, entry(1), fence: 0)
    }

    private static func offer(
        _ value: RegisterValue?,
        isAllowed: Bool = true,
        _ refusal: WriteRefusal? = nil
    ) throws -> ChangeDecision<PrepareRenameChange.Outcome> {
        try PrepareRenameChange(Self.incoming(7), isAllowed: isAllowed, now: Self.now) { _ in refusal }.apply(
            to: value,
            ballot: ballot(20)
        )
    }

    private static func record<Outcome>(_ decision: ChangeDecision<Outcome>) throws -> ObjectRecord {
        let change = try #require(written(decision))
        return try ObjectRecord(decoding: try #require(change.body))
    }

    @Test("An intent references its content and leaves the target's versions unchanged")
    func offer() throws {
        let decision = try Self.offer(Self.value([version(2)]))
        #expect(written(decision)?.hasGarbage == true, "Garbage collection must find it.")
        let record = try Self.record(decision)
        #expect(record.versions == [version(2)])
        #expect(record.current?.id == entry(2))
        #expect(record.names(manifestID(1), in: entry(7)))
        #expect(record.modified == Self.now)
        let offered = try #require(record.incoming)
        guard case .manifest(_, _, _, let ceiling) = offered.version.content else {
            Issue.record("\(offered)")
            return
        }
        #expect(ceiling == ballot(20).ceiling)
        #expect(offered.version.modified == HybridTime(microseconds: 1_000))
    }

    @Test("An intent is refused by the target's condition, and in versioned buckets")
    func refusedOffer() throws {
        let refused = try Self.offer(Self.value([version(2)]), .preconditionFailed)
        #expect(kept(refused) == .refused(.preconditionFailed))
        #expect(kept(try Self.offer(nil, isAllowed: false)) == .versioned)
        let first = try Self.record(try Self.offer(nil))
        #expect(first.current == nil && first.incoming != nil)
    }

    @Test("An intent needs a null version: another one could not be decoded at the target")
    func offerOfKeptVersion() throws {
        var incoming = Self.incoming(7)
        incoming.version.isNull = false
        let offer = PrepareRenameChange(incoming, isAllowed: true, now: Self.now) { _ in nil }
        #expect(kept(try offer.apply(to: nil, ballot: ballot(20))) == .versioned)
    }

    private static func move(
        _ read: Version,
        fence: UInt64 = 0,
        at value: RegisterValue?,
        _ round: UInt64 = 20
    ) throws -> ChangeDecision<CommitRenameChange.Outcome> {
        try CommitRenameChange(read, fence: fence, to: Self.target, as: entry(7), now: Self.now).apply(
            to: value,
            ballot: ballot(round)
        )
    }

    @Test("The commit drops the version like a deletion, and records the target")
    func move() throws {
        let old = version(1, of: manifestID(1), upTo: 30)
        guard case .retry(ballot(30)) = try Self.move(old, at: Self.value([old])) else {
            Issue.record("The fence does not lie above the ceiling.")
            return
        }
        let record = try Self.record(try Self.move(old, at: Self.value([old]), 40))
        #expect(record.versions.isEmpty)
        #expect(record.pending == .moved(entry(7), to: Self.target))
        #expect(record.garbage.map(\.fence) == [ballot(40)])
    }

    @Test("The commit fails if the version was changed since it was read")
    func changedSource() throws {
        let read = version(1)
        var edited = read
        edited.tags = [Tag(key: "k", value: "v")]
        for found in [Self.value([edited]), Self.value([version(2)]), Self.value([]), Self.value([read], fence: 1)] {
            #expect(kept(try Self.move(read, at: found)) == .changed)
        }
        #expect(kept(try Self.move(read, at: nil)) == .changed)
    }

    @Test("A rename is cancelled once, also if newer versions exist")
    func decide() throws {
        let incoming = Self.incoming(7)
        func decide(_ value: RegisterValue?) throws -> ChangeDecision<Bool> {
            try ResolveRenameChange(incoming).apply(to: value, ballot: ballot(20))
        }
        let moved = Self.value([], pending: .moved(entry(7), to: Self.target))
        #expect(kept(try decide(moved)) == true)
        let other = Self.value([], pending: .moved(entry(8), to: Self.target))
        #expect(kept(try decide(other)) == false)
        var newer = version(3)
        newer.isNull = false
        for versions in [[version(1)], [newer, version(1)]] {
            let record = try Self.record(try decide(Self.value(versions)))
            #expect(record.fence == 1 && record.versions == versions)
        }
        #expect(kept(try decide(Self.value([version(1)], fence: 1))) == false)
        #expect(kept(try decide(Self.value([version(2)]))) == false)
        #expect(kept(try decide(nil)) == false)
    }

    @Test("The intent replaces the null version, or is dropped with its reference")
    func arrive() throws {
        let old = version(2, of: manifestID(2), upTo: 15)
        let value = Self.value([old], pending: .incoming(Self.incoming(7)))
        for isCommitted in [true, false] {
            let change = ApplyRenameChange(entry(7), isCommitted: isCommitted)
            let record = try Self.record(try change.apply(to: value, ballot: ballot(20)))
            #expect(record.versions == [isCommitted ? Self.incoming(7).version : old])
            #expect(record.garbage.map(\.entry) == [.version(entry(isCommitted ? 2 : 7))])
            #expect(record.garbage.map(\.fence) == [ballot(20)])
            #expect(record.pending == nil)
        }
        let other = ApplyRenameChange(entry(8), isCommitted: true)
        #expect(kept(try other.apply(to: value, ballot: ballot(20))) == .done)
    }

    @Test("The intent is not applied to a key with the most versions that can be decoded")
    func arriveAtFullKey() throws {
        let versions = (1...UInt64(Limit.versions)).map { number in
            var versioned = version(100 + number)
            versioned.isNull = false
            return versioned
        }
        let value = Self.value(versions, pending: .incoming(Self.incoming(7)))
        let made = ApplyRenameChange(entry(7), isCommitted: true)
        #expect(kept(try made.apply(to: value, ballot: ballot(20))) == .refused(.tooManyVersions))
        let withdrawn = ApplyRenameChange(entry(7), isCommitted: false)
        #expect(written(try withdrawn.apply(to: value, ballot: ballot(20))) != nil)
    }

    @Test("The record of the target is removed by the id of its rename, and an empty key is deleted")
    func forget() throws {
        let value = Self.value([], pending: .moved(entry(7), to: Self.target))
        let decision = try ForgetRenameChange(entry(7)).apply(to: value, ballot: ballot(20))
        let change = try #require(written(decision))
        #expect(change.body == nil && !change.hasGarbage)
        guard case .keep = try ForgetRenameChange(entry(8)).apply(to: value, ballot: ballot(20)) else {
            Issue.record("The record of another rename is removed.")
            return
        }
    }

    @Test("A deleted key keeps its time and its fence while a snapshot, an import or an event keeps its record")
    func fenceOfDeletedKey() throws {
        var importing = WriteContext()
        importing.importStates = .marked
        var rules = NotificationRules([NotificationRule(webhook: "hook", types: EventTypes(of: EventType.allCases))])
        rules.subscribers["hook"] = SubscriberID(generation: 1, index: 0)
        var subscribed = WriteContext()
        subscribed.feed = FeedContext(of: Self.source, rules: rules, at: Self.now)
        let value = Self.value([version(1)], fence: 3)
        for context in [WriteContext(generation: 2, closed: 1), importing, subscribed] {
            let delete = ObjectMutation(DeleteChange(condition: .none, now: Self.now), context: context)
            let record = try Self.record(try delete.apply(to: value, ballot: ballot(20)))
            #expect(record.versions.isEmpty && record.fence == 3)
            #expect(record.modified >= (try ObjectRecord(value)).modified)
        }
    }

    @Test("Every other change waits for the end of a rename, and is forwarded with that outcome")
    func pending() throws {
        let put = ObjectMutation(PutChange(version(9), condition: .none))
        for pending in [PendingRename.incoming(Self.incoming(7)), .moved(entry(7), to: Self.target)] {
            let decision = try put.apply(to: Self.value([version(2)], pending: pending), ballot: ballot(20))
            let outcome = try #require(kept(decision))
            guard case .pending(pending) = outcome else {
                Issue.record("\(outcome)")
                continue
            }
            let again = try ObjectMutation<PutChange>.Outcome(decoding: outcome.encoded)
            #expect(again.encoded == outcome.encoded)
        }
        #expect(try ObjectMutation<PutChange>(decoding: put.encoded).base.version == version(9))
        let made = try #require(written(try put.apply(to: nil, ballot: ballot(20))))
        guard case .executed(.stored) = made.outcome else {
            Issue.record("\(made.outcome)")
            return
        }
        #expect(try ObjectMutation<PutChange>.Outcome(decoding: made.outcome.encoded).encoded == made.outcome.encoded)
    }
}
