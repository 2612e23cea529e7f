import ObjectStore
import Register
import Runtime
import StoreModel

/// Group commit: the changes of one proposal, and their results.
struct Batch {
    let key: RegisterKey
    /// Never empty; all of one generation.
    let changes: [QueuedChange]
    /// Errors of the changes that were withdrawn, by index.
    private var errors: [Int: any Error] = [:]
    /// Indices of the changes that an accept was sent with.
    private var sent: Set<Int> = []

    init(_ key: RegisterKey, _ changes: [QueuedChange]) {
        precondition(!changes.isEmpty, "A proposal has a change.")
        self.key = key
        self.changes = changes
    }

    var generation: UInt64 { self.changes[0].generation }
    var mayYield: Bool { self.changes.allSatisfy(\.mayYield) }

    /// Raises the ceilings of the changes' references to `ballot`, before the accept is sent.
    ///
    /// - Returns: the changes to withdraw, because their references could not be raised, their
    ///   ``WriteTerms/beforeAccept`` has thrown, or they are abandoned.
    mutating func prepare(_ outcome: CombinedChange.Outcome, at ballot: Ballot) async -> Set<Int> {
        var failed = await withTaskGroup(of: (Int, (any Error)?).self) { group in
            for (index, result) in outcome.enumerated() {
                let change = self.changes[index]
                guard case .wrote? = result, change.reference != nil || change.beforeAccept != nil else { continue }
                group.addTask {
                    do {
                        try await change.reference?.cover(ballot)
                        try await change.beforeAccept?()
                        return (index, nil)
                    } catch { return (index, error) }
                }
            }
            var failed: [Int: any Error] = [:]
            for await (index, error) in group { failed[index] = error }
            return failed
        }
        for case (let index, .wrote?) in outcome.enumerated() where self.changes[index].isAbandoned?() == true {
            failed[index] = failed[index] ?? ClusterError(.cancelled)
        }
        self.errors.merge(failed) { first, _ in first }
        if failed.isEmpty { self.markSent(outcome) }
        return Set(failed.keys)
    }

    mutating func markSent(_ outcome: CombinedChange.Outcome) {
        self.sent.formUnion(outcome.indices.filter { outcome[$0] != nil })
    }

    /// Delivers the result of the proposal to each change.
    ///
    /// - Returns: the changes that were not part of the committed value, and certainly had no effect; they go into
    ///   another proposal.
    func finish(_ end: CombinedResult) -> [QueuedChange] {
        switch end.result {
        case .success(let changed?): return self.finish(changed)
        case .success(nil):
            for (index, change) in self.changes.enumerated() {
                change.fail(self.errors[index] ?? RegisterError.unknownOutcome)
            }
        case .failure(let error):
            for (index, change) in self.changes.enumerated() {
                let own = self.sent.contains(index) ? error : error.ofUnsent
                let isYield = change.mayYield && own == .contended && end.lost > 0
                let reason: any Error = isYield ? Yielded() : own
                change.fail(own.isCertain ? self.errors[index] ?? reason : own)
            }
        }
        return []
    }

    private func finish(_ changed: Changed<CombinedChange.Outcome>) -> [QueuedChange] {
        var rest: [QueuedChange] = []
        for (change, (index, result)) in zip(self.changes, changed.outcome.enumerated()) {
            switch result {
            case .wrote(let outcome)?, .kept(let outcome)?:
                let changed = Changed(outcome: outcome, state: changed.state)
                change.result.fulfil(.success(changed))
            case .damaged?: change.fail(RegisterError.damaged(self.key))
            case nil:
                if let error = self.errors[index] {
                    change.fail(error)
                } else {
                    rest.append(change)
                }
            }
        }
        return rest
    }
}

extension RegisterError {
    /// Whether the change certainly had no effect.
    fileprivate var isCertain: Bool {
        switch self {
        case .unavailable(_, _, let mayHaveHappened): !mayHaveHappened
        case .unknownOutcome: false
        case .contended, .fenced, .damaged, .noLayout: true
        }
    }

    /// This error as it applies to a change that was in no accept, and so certainly had no effect.
    fileprivate var ofUnsent: RegisterError {
        switch self {
        case .unavailable(let needed, let answered, _):
            .unavailable(needed: needed, answered: answered, mayHaveHappened: false)
        case .unknownOutcome: .contended
        case .contended, .fenced, .damaged, .noLayout: self
        }
    }
}
