package import StoreModel

/// Group commit: several changes of one register in one proposal, each evaluated on the result of those before it.
///
/// They have one operation id, so every rule of a change holds for all of them: they take effect together, one after
/// the other, or not at all. Only their proposer knows the outcome of each. Source: docs/protocol/registers.md,
/// "Combined changes".
package struct CombinedChange: RegisterChange {
    /// Maximum number of changes in one proposal.
    ///
    /// Each usually decodes and encodes a few kilobytes.
    package static let countMax = Limit.recentRequests
    /// Bytes of intermediate values after which no further change is added (1 MiB): records can be large, and all of
    /// them but the last are discarded.
    private static let bytesMax = 1 << 20

    /// The result of one change.
    package enum Result: Sendable {
        case wrote(any Sendable)
        case kept(any Sendable)
        /// The record cannot be decoded, or with the change it would be invalid or too long.
        case damaged
    }

    /// The result of each change; nil if the proposal does not contain it.
    package typealias Outcome = [Result?]

    private let changes: [any RegisterChange]
    private let checkedKey: RegisterKey?
    private var withdrawn: Set<Int> = []

    /// With `key` a change is left out if its result cannot be decoded as that register's record.
    ///
    /// - Precondition: 1 to ``countMax`` changes.
    package init(_ changes: [any RegisterChange], checkingRecordOf key: RegisterKey? = nil) {
        precondition((1...Self.countMax).contains(changes.count), "A proposal is bounded.")
        self.changes = changes
        self.checkedKey = key
    }

    /// Returns a copy without the given changes; the others keep their indices in the outcome.
    package func without(_ indices: Set<Int>) -> CombinedChange {
        assert(indices.allSatisfy { self.changes.indices.contains($0) }, "Only changes of this proposal are withdrawn.")
        var rest = self
        rest.withdrawn.formUnion(indices)
        return rest
    }

    /// Whether every change was withdrawn.
    package var isEmpty: Bool { self.withdrawn.count == self.changes.count }

    private enum Step {
        case next
        case end
        case retry(above: Ballot)
    }

    /// The intermediate state of an evaluation.
    private struct Evaluation {
        var value: RegisterValue?
        var results: Outcome
        /// If set, the result of each change has to be a valid record of this register.
        let checkedKey: RegisterKey?
        /// The least ballot that the next change needs, once a change has written.
        var nextAbove: Ballot?
        var bytes = 0
        var error: RecordError?
    }

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Outcome> {
        let decision = try self.apply(to: value, ballot: ballot, checkingEachAs: nil)
        guard let key = self.checkedKey, case .write(let body?, _, _, _, _) = decision,
            (try? key.checkRecord(body)) == nil
        else { return decision }
        // Only this rare case pays for finding the change that is at fault.
        return try self.apply(to: value, ballot: ballot, checkingEachAs: key)
    }

    private func apply(
        to value: RegisterValue?,
        ballot: Ballot,
        checkingEachAs key: RegisterKey?
    ) throws(RecordError) -> ChangeDecision<Outcome> {
        var draft = Evaluation(value: value, results: Array(repeating: nil, count: self.changes.count), checkedKey: key)
        evaluation: for (index, change) in self.changes.enumerated() where !self.withdrawn.contains(index) {
            switch Self.evaluate(change, index: index, draft: &draft, base: value, ballot: ballot) {
            case .next: continue
            case .end: break evaluation
            case .retry(let above): return .retry(above: above)
            }
        }
        let damaged = draft.results.count { $0.isDamaged }
        if let error = draft.error, damaged + self.withdrawn.count == self.changes.count {
            throw error
        }
        assert(self.isConsistent(draft, base: value))
        guard let nextAbove = draft.nextAbove else { return .keep(draft.results) }
        return .write(
            body: draft.value?.body,
            hasGarbage: draft.value?.hasGarbage ?? false,
            nextAbove: nextAbove,
            requests: draft.value?.recentRequests,
            draft.results
        )
    }

    /// Checks the results of all changes: returns true or ends the process.
    private func isConsistent(_ draft: Evaluation, base: RegisterValue?) -> Bool {
        assert(draft.results.count == self.changes.count, "Each change has its index.")
        assert(self.withdrawn.allSatisfy { draft.results[$0] == nil }, "A withdrawn change has no result.")
        assert(self.isEmpty || draft.results.contains { $0 != nil }, "The first change has a result.")
        assert(
            draft.results.contains { $0.hasWritten } == (draft.nextAbove != nil),
            "A value is written if a change has written."
        )
        guard draft.nextAbove != nil else {
            assert(draft.value == base, "Without a write the value is unchanged.")
            return true
        }
        assert(draft.value?.changeNumber == (base?.changeNumber ?? 0) + 1, "Combined changes are one change.")
        assert(
            draft.value?.recentOperations == base?.recentOperations ?? [],
            "The proposer writes the recent operations."
        )
        assert(
            draft.value?.body?.count ?? 0 <= Limit.registerValueBytes,
            "A change that makes the record too long is left out."
        )
        return true
    }

    /// Evaluates one change on the intermediate value.
    private static func evaluate<Change: RegisterChange>(
        _ change: Change,
        index: Int,
        draft: inout Evaluation,
        base: RegisterValue?,
        ballot: Ballot
    ) -> Step {
        assert(draft.results[index] == nil, "A change is evaluated once.")
        assert(draft.bytes < Self.bytesMax, "Intermediate values are bounded.")
        do throws(RecordError) {
            switch try change.apply(to: draft.value, ballot: ballot) {
            case .write(let body, let hasGarbage, let nextAbove, let requests, let outcome):
                let bytes = body?.count ?? 0
                guard bytes <= Limit.registerValueBytes else {
                    // It may fit on the base alone: the next proposal begins with it.
                    if draft.nextAbove != nil { return .end }
                    throw .tooLong(bytes: bytes, limit: Limit.registerValueBytes)
                }
                if let body { try draft.checkedKey?.checkRecord(body) }
                draft.value = RegisterValue(
                    changeNumber: (base?.changeNumber ?? 0) + 1,
                    recentOperations: base?.recentOperations ?? [],
                    body: body,
                    hasGarbage: hasGarbage,
                    recentRequests: requests ?? draft.value?.recentRequests ?? RecentRequests()
                )
                draft.nextAbove = nextAbove
                draft.results[index] = .wrote(outcome)
                draft.bytes += bytes
                return draft.bytes < Self.bytesMax ? .next : .end
            case .keep(let outcome):
                draft.results[index] = .kept(outcome)
                return .next
            case .retry(let above):
                let isFirst = !draft.results.contains { $0 != nil }
                return isFirst ? .retry(above: above) : .end
            }
        } catch {
            draft.results[index] = .damaged
            draft.error = draft.error ?? error
            return .next
        }
    }
}

extension CombinedChange.Result? {
    fileprivate var isDamaged: Bool {
        if case .damaged? = self { return true }
        return false
    }

    fileprivate var hasWritten: Bool {
        if case .wrote? = self { return true }
        return false
    }
}
