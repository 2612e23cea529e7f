import StoreModel
import Testing

@testable import Register

/// The decisions of one operation on given bases.
struct ChangeProgressTests {
    typealias Progress = ChangeProgress<Append>

    private static func progress(onlyToEven: Bool = false) -> Progress {
        Progress(Append(item: 7, onlyToEven: onlyToEven), key: testKey, operation: OperationID(500), generation: 3)
    }

    private static func prepared(
        _ round: UInt64,
        on accepted: UInt64,
        _ value: RegisterValue?,
        isChosen: Bool = true
    ) -> PreparedBallot {
        PreparedBallot(
            ballot: ballot(round),
            accepted: accepted == 0 ? .zero : ballot(accepted),
            value: value,
            isChosen: isChosen,
            group: .of(3)
        )
    }

    /// Expects a proposal and records it as sent.
    private static func propose(_ progress: inout Progress, _ prepared: PreparedBallot) throws -> RegisterValue {
        let step = progress.step(prepared, canTrustAbsence: true)
        guard case .propose(let value, _, let outcome) = step else {
            Issue.record("\(step)")
            throw Stuck()
        }
        progress.sent(at: prepared.ballot, value, outcome)
        return value
    }

    @Test("A proposal follows its base: one more change, its id last in the recent operations")
    func proposal() throws {
        var progress = Self.progress()
        let base = value([1, 2], after: Array(1...16))
        let next = try Self.propose(&progress, Self.prepared(9, on: 5, base))
        #expect(next.changeNumber == base.changeNumber + 1)
        #expect(next.recentOperations.count == Limit.recentOperations)
        #expect(next.recentOperations.last == OperationID(500))
        #expect(next.recentOperations.first == OperationID(2))
        #expect(next.body == Append.body([1, 2, 7]))
    }

    @Test("An unneeded change on a chosen base sends no accept; on another it recommits the base")
    func keep() {
        var progress = Self.progress(onlyToEven: true)
        let odd = value([1])
        let chosen = progress.step(Self.prepared(9, on: 5, odd), canTrustAbsence: true)
        guard case .finish(.done(let changed)) = chosen else {
            Issue.record("\(chosen)")
            return
        }
        #expect(changed.outcome == .left([1]))
        #expect(changed.state == RegisterState(ballot: ballot(5), value: odd))

        let step = progress.step(Self.prepared(9, on: 5, odd, isChosen: false), canTrustAbsence: true)
        guard case .recommit(let recommit, let generation, .done(let committed)) = step else {
            Issue.record("\(step)")
            return
        }
        #expect(recommit == odd)
        #expect(generation == 3, "A minority's value is completed under the operation's own generation.")
        #expect(committed.state == RegisterState(ballot: ballot(9), value: odd))
    }

    @Test("After an accept was sent, a negative result waits for a commit at a higher ballot")
    func negativeAnswers() throws {
        var progress = Self.progress(onlyToEven: true)
        _ = try Self.propose(&progress, Self.prepared(9, on: 5, value([])))
        // Another operation made it odd, below our accept: a later proposer may still adopt ours.
        let below = progress.step(Self.prepared(12, on: 8, value([1])), canTrustAbsence: true)
        guard case .recommit(_, let generation, .done(let changed)) = below else {
            Issue.record("\(below)")
            return
        }
        #expect(changed.outcome == .left([1]))
        #expect(generation == .max, "A chosen value may be committed behind any fence.")
        // Chosen above our accept: no proposer can adopt ours any more.
        let above = progress.step(Self.prepared(12, on: 10, value([1])), canTrustAbsence: true)
        guard case .finish(.done(let other)) = above else {
            Issue.record("\(above)")
            return
        }
        #expect(other.outcome == .left([1]))
    }

    @Test("An abandoned operation that has sent an accept recommits the base before it fails")
    func givingUp() throws {
        var progress = Self.progress()
        progress.refuse(.withdrawn)
        progress.refuse(.error(.contended))
        let early = progress.step(Self.prepared(9, on: 5, value([1])), canTrustAbsence: true)
        guard case .finish(.refused(.withdrawn)) = early else {
            Issue.record("\(early)")
            return
        }
        var late = Self.progress()
        _ = try Self.propose(&late, Self.prepared(9, on: 5, value([1])))
        late.refuse(.error(.contended))
        let step = late.step(Self.prepared(12, on: 5, value([1])), canTrustAbsence: true)
        guard case .recommit(let recommit, _, .refused(.error(.contended))) = step else {
            Issue.record("\(step)")
            return
        }
        #expect(recommit == value([1]))
    }

    @Test("An operation that finds its id in the recent operations has succeeded, even if abandoned")
    func ownOperations() throws {
        var progress = Self.progress()
        let sent = try Self.propose(&progress, Self.prepared(9, on: 5, value([1])))
        progress.refuse(.withdrawn)
        let seen = progress.step(Self.prepared(12, on: 9, sent), canTrustAbsence: true)
        guard case .finish(.done(let changed)) = seen else {
            Issue.record("\(seen)")
            return
        }
        #expect(changed.outcome == .appended([1, 7]))
        // If only a minority shows it, it is committed first.
        let minority = progress.step(Self.prepared(12, on: 9, sent, isChosen: false), canTrustAbsence: true)
        guard case .recommit(let value, 3, .done) = minority else {
            Issue.record("\(minority)")
            return
        }
        #expect(value == sent)
    }

    @Test("The outcome is that of the attempt that took effect, not that of the last one")
    func attempts() throws {
        var progress = Self.progress()
        // Two changes competed for place 1: 10 is seen first, then 20.
        let first = try Self.propose(&progress, Self.prepared(5, on: 3, value([10], after: [10]), isChosen: false))
        let second = try Self.propose(&progress, Self.prepared(7, on: 4, value([20], after: [20]), isChosen: false))
        #expect(first.changeNumber == second.changeNumber)
        #expect(first.recentOperations.last != second.recentOperations.last)
        // A third proposer found the first attempt and continued from it.
        let later = RegisterValue.following(
            first,
            operation: OperationID(900),
            body: Append.body([10, 7, 30]),
            hasGarbage: false
        )
        let step = progress.step(Self.prepared(11, on: 9, later), canTrustAbsence: true)
        guard case .finish(.done(let changed)) = step else {
            Issue.record("\(step)")
            return
        }
        #expect(changed.outcome == .appended([10, 7]))
    }

    @Test("An operation finds its id up to 15 changes later; if it is missing, it had no effect")
    func recentOperationsMax() throws {
        func result(changesAfterBase count: UInt64, canTrustAbsence: Bool = true) throws -> String {
            var progress = Self.progress()
            let base = value([1], after: [1])
            _ = try Self.propose(&progress, Self.prepared(9, on: 5, base))
            progress.refuse(.withdrawn)
            let others = Array(1...(count + 1))
            let now = value(others, after: others)
            let step = progress.step(Self.prepared(40, on: 30, now), canTrustAbsence: canTrustAbsence)
            switch step {
            case .finish(.refused(.withdrawn)): return "not applied"
            case .finish(.refused(.error(.unknownOutcome))): return "unknown"
            default: return "\(step)"
            }
        }
        #expect(try result(changesAfterBase: 0) == "not applied")
        #expect(try result(changesAfterBase: 16) == "not applied")
        #expect(try result(changesAfterBase: 17) == "unknown")
        #expect(try result(changesAfterBase: 0, canTrustAbsence: false) == "unknown")
    }

    @Test("An attempt below a value that was chosen without it is removed, whatever follows")
    func passedOver() throws {
        var progress = Self.progress()
        let first = try Self.propose(&progress, Self.prepared(9, on: 5, value([1], after: [1])))
        // Chosen at 10, without the attempt at 9: no proposer can complete that one any more.
        let second = try Self.propose(&progress, Self.prepared(12, on: 10, value([2], after: [1, 2])))
        #expect(second.recentOperations.last != first.recentOperations.last, "Ids are not reused.")
        #expect(progress.attempts.map(\.ballot) == [ballot(12)])
        // 16 changes after the first attempt, but only 15 after the second.
        let others = Array(UInt64(1)...18)
        progress.refuse(.withdrawn)
        let step = progress.step(Self.prepared(40, on: 30, value(others, after: others)), canTrustAbsence: true)
        guard case .finish(.refused(.withdrawn)) = step else {
            Issue.record("\(step)")
            return
        }
        #expect(!progress.hasSent)
    }

    @Test("An operation id that another operation has used gives an unknown outcome")
    func reusedName() {
        var progress = Self.progress()
        let step = progress.step(Self.prepared(9, on: 5, value([1], after: [500])), canTrustAbsence: true)
        guard case .finish(.refused(.error(.unknownOutcome))) = step else {
            Issue.record("\(step)")
            return
        }
    }

    @Test("A record that cannot be decoded stays unchanged")
    func damaged() {
        var progress = Self.progress()
        var bad = value([1])
        bad.body = [1, 2, 3]
        let step = progress.step(Self.prepared(9, on: 5, bad), canTrustAbsence: true)
        guard case .finish(.refused(.error(.damaged(testKey)))) = step else {
            Issue.record("\(step)")
            return
        }
    }

    @Test("A value with the highest change number stays unchanged")
    func lastChangeNumber() {
        var progress = Self.progress()
        var last = value([1])
        last.changeNumber = RegisterValue.highestChange
        let step = progress.step(Self.prepared(9, on: 5, last), canTrustAbsence: true)
        guard case .finish(.refused(.error(.damaged(testKey)))) = step else {
            Issue.record("\(step)")
            return
        }
    }

    @Test("A value above the size limit is not sent")
    func tooLarge() {
        struct Huge: RegisterChange {
            func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Int> {
                let body = [UInt8](repeating: 0, count: Limit.registerValueBytes + 1)
                return .write(body: body, hasGarbage: false, 1)
            }
        }
        var progress = ChangeProgress(Huge(), key: testKey, operation: OperationID(1), generation: 0)
        let step = progress.step(Self.prepared(9, on: 0, nil), canTrustAbsence: true)
        guard case .finish(.refused(.error(.damaged(testKey)))) = step else {
            Issue.record("expected an error")
            return
        }
    }

    @Test("A recommit of an absent register writes a tombstone without history")
    func recommitOfAbsent() {
        let prepared = Self.prepared(9, on: 0, nil)
        #expect(prepared.recommitValue.body == nil)
        #expect(prepared.recommitValue.changeNumber == 0)
        #expect(prepared.recommitValue.recentOperations == [])
    }
}
