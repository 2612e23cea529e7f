package import StoreModel

/// Decides the next request that brings a key's target closer to its record; pure.
///
/// Versions come first, oldest first, then tags and locks, and last the deletion. The target's state has to be read
/// before the record (rule REPL-2). Source: docs/protocol/replication.md.
package struct ReplicationStep: Sendable {
    package enum Action: Hashable, Sendable {
        case send(Version)
        /// Gives the version's remote copy its tags and its lock, if the target has that remote copy.
        /// A resync sets `keepsEdits`, since it cannot tell which site has made a difference.
        case update(Version, keepsEdits: Bool)
        /// The time is that of the client's deletion.
        case delete(HybridTime)
    }

    /// All that a step depends on, apart from the record.
    package struct Situation: Sendable {
        package var target: TargetState
        /// Whether the bucket has ever had versioning.
        package var hasVersions: Bool
        package var sendsHistory: Bool
        let settings: ReplicationSettings
        let key: ObjectKey

        package init(
            of key: ObjectKey,
            by settings: ReplicationSettings,
            versioning: Versioning,
            target: TargetState,
            targetKeepsVersions: Bool
        ) {
            self.key = key
            self.settings = settings
            self.target = target
            self.hasVersions = versioning != .never
            self.sendsHistory = self.hasVersions && targetKeepsVersions
        }

        fileprivate var mark: RemoteCopyMark? {
            if case .replica(let mark) = self.target { mark } else { nil }
        }
    }

    /// The pending replication for which the step was planned.
    package let pending: PendingReplication
    /// Nil if only the pending replication changes.
    package private(set) var action: Action?
    /// The version that the target has after the step.
    private(set) var arrived: Version?
    /// The id of the record's null version.
    private(set) var nullVersion: VersionID?
    private(set) var scope = ReplicationScope.objects
    /// Whether the target equals the round's snapshot after a step of a confirmation.
    package private(set) var isConfirmed = false
    private var remaining: PendingReplication

    /// The pending replication after the step; nil if nothing waits then.
    package var rest: PendingReplication? { self.remaining.isEmpty ? nil : self.remaining }

    /// The version whose tags and lock replace those at the target in this step.
    package var written: Version? {
        switch self.action {
        case .send(let version), .update(let version, keepsEdits: false): version
        case .update, .delete, nil: nil
        }
    }

    /// The step that only records why the key cannot be sent.
    ///
    /// `attempt` is the step that has failed. Its version waits from now on, even if it is older than the replication,
    /// and later versions wait behind it (rule REPL-11).
    package init(
        refusing pending: PendingReplication,
        in attempt: ReplicationStep?,
        as problem: ReplicationProblem,
        detail: String
    ) {
        self.pending = pending
        self.remaining = pending
        self.remaining.problem = problem
        self.remaining.detail = detail
        guard case .send(let version)? = attempt?.action else { return }
        let others = attempt?.pending == pending ? nil : pending.since
        self.remaining.since = min(others ?? version.modified, version.modified)
    }

    /// The step that only removes all work from the pending replication, and with `closingGap` also its gap.
    package init(dropping pending: PendingReplication, closingGap: Bool = false) {
        self.init(clearingProblemOf: pending)
        self.remaining.since = nil
        self.remaining.compares = false
        self.remaining.edited = nil
        self.remaining.deleted = nil
        if closingGap { self.remaining.gap = nil }
        self.forgetSentContent()
    }

    /// The step with which an operator gives up what has failed; void if `pages` lacks some.
    ///
    /// That is the version which the target has refused, or all versions that wait if the key itself has a problem.
    /// Without versions it is the edit, and else the deletion.
    package init(
        skipping pending: PendingReplication,
        of record: ObjectRecord,
        in scope: ReplicationScope,
        pages: inout PageSet
    ) {
        self.init(clearingProblemOf: pending)
        self.scope = scope
        let since = pending.since ?? record.newest?.modified ?? record.modified
        if pending.hasVersions,
            let first = pages.firstVersion(of: record, since: since, .oldestFirst, where: self.sends),
            let last = pages.firstVersion(of: record, since: since, .newestFirst, where: self.sends)
        {
            let end = pending.problem == .refused ? first : last
            let times = first.modified...max(first.modified, end.modified)
            self.remaining.skipped = times.including(pending.skipped)
            self.remaining.pass(end)
            guard end.id == last.id else { return }
        }
        if pending.hasVersions {
            self.remaining.since = nil
            self.remaining.compares = false
        } else if self.remaining.edited.take() == nil {
            self.remaining.deleted = nil
        }
        self.forgetSentContent()
    }

    /// The step that only ends the wait for a round, in a bucket that has no points any more.
    package init(releasing pending: PendingReplication) {
        self.pending = pending
        self.remaining = pending
        self.remaining.confirms = false
    }

    private init(clearingProblemOf pending: PendingReplication) {
        self.pending = pending
        self.remaining = pending
        self.remaining.problem = nil
        self.remaining.detail = ""
    }

    /// The result is void if `pages` lacks some afterwards.
    package init(
        for pending: PendingReplication,
        of record: ObjectRecord,
        in situation: Situation,
        pages: inout PageSet
    ) {
        self.init(clearingProblemOf: pending)
        self.nullVersion = record[.null]?.id
        self.scope = situation.settings.scope
        if let since = pending.since {
            self.planVersions(since: since, of: record, in: situation, pages: &pages)
        } else if pending.compares {
            self.planComparison(of: record, in: situation, pages: &pages)
        } else if let times = pending.edited {
            let version = pages.firstVersion(of: record, since: times.lowerBound, .oldestFirst) {
                situation.settings.scope.includes($0)
            }
            self.remaining.edited = nil
            if let version, times.contains(version.modified) {
                self.action = .update(version, keepsEdits: false)
                if version.modified < times.upperBound {
                    self.remaining.edited = version.modified.next...times.upperBound
                }
            }
        } else {
            self.remaining.gap = nil
            if let time = self.remaining.deleted.take(), record.current == nil,
                situation.settings.passesDeletions(of: situation.key), ![.empty, .deleted].contains(situation.target)
            {
                self.action = .delete(time)
            }
        }
        self.forgetSentContent()
        if self.action != nil, situation.target == .unmarked { self.fail(.conflict) }
    }

    /// The next step that makes the target equal to the snapshot which closes a generation.
    ///
    /// Every such step of an epoch leads to the same state, so a late one does no harm. The result is void if `pages`
    /// lacks some afterwards. Source: docs/protocol/replication.md, POINT-6.
    package init(
        confirming pending: PendingReplication,
        of record: ObjectRecord,
        at generation: UInt64,
        in situation: Situation,
        pages: inout PageSet
    ) {
        self.pending = pending
        self.remaining = pending
        self.nullVersion = record[.null]?.id
        self.scope = .mirror
        self.isConfirmed = true
        let goal = record.version(at: generation)
        if let goal {
            guard !goal.needsCustomerKey else {
                self.fail(.customerKey)
                return
            }
            var next = goal
            if situation.mark?.version != goal.id {
                if situation.sendsHistory, let since = pending.since {
                    let start = max(since, situation.mark?.time.next ?? since)
                    let oldest = pages.firstVersion(of: record, since: start, .oldestFirst) { [self] in
                        self.sends($0) && !$0.needsCustomerKey
                    }
                    if let oldest, oldest.modified < goal.modified { next = oldest }
                }
                self.action = .send(next)
                self.isConfirmed = next.id == goal.id
            } else if pending.confirms || pending.compares {
                self.action = .update(goal, keepsEdits: false)
            }
            // A later rename may have brought a version with an earlier time.
            if situation.hasVersions || goal.id == record.current?.id {
                self.arrived = next
                self.remaining.pass(next)
            }
        } else if situation.mark != nil {
            self.action = .delete(min(pending.deleted ?? record.modified, record.modified))
        }
        guard situation.target != .unmarked else {
            self.fail(.conflict)
            return
        }
        guard self.isConfirmed, pending.generation <= generation else { return }
        self.remaining.compares = false
        if goal != nil { self.remaining.since = nil }
        if self.remaining.since == nil {
            self.remaining.deleted = nil
            self.remaining.gap = nil
        }
        self.remaining.confirms = self.remaining.hasWork
        self.remaining.problem = nil
        self.remaining.detail = ""
        self.forgetSentContent()
    }

    private func sends(_ version: Version) -> Bool {
        self.scope.includes(version) && !self.pending.skips(version)
    }

    /// The origin of a copy stays with a gap, since it still holds the deletion of that origin.
    private mutating func forgetSentContent() {
        guard !self.remaining.hasVersions else { return }
        self.remaining.bytes = 0
        if self.remaining.gap == nil { self.remaining.copy = nil }
    }

    private mutating func planComparison(of record: ObjectRecord, in situation: Situation, pages: inout PageSet) {
        self.remaining.compares = false
        guard let current = record.current, self.sends(current) else { return }
        guard situation.mark?.version != current.id else {
            self.action = .update(current, keepsEdits: self.scope != .mirror)
            return
        }
        if let mark = situation.mark, self.scope != .mirror {
            let isAhead = situation.hasVersions ? mark.time > record.modified : mark.version.time > current.id.time
            if isAhead, mark.time < situation.settings.started { return self.fail(.newerAtTarget) }
            // The target keeps a version that was destroyed here (rule REPL-6).
            if situation.hasVersions, !isAhead, mark.time > current.modified { return }
        }
        self.remaining.compares = true
        self.planVersions(since: current.modified, of: record, in: situation, pages: &pages)
    }

    private mutating func planVersions(
        since: HybridTime,
        of record: ObjectRecord,
        in situation: Situation,
        pages: inout PageSet
    ) {
        guard let last = pages.firstVersion(of: record, since: since, .newestFirst, where: self.sends) else {
            self.remaining.since = nil
            return
        }
        var next = last
        if situation.sendsHistory, situation.mark?.version != last.id {
            // The target also gets the versions from before the rule.
            let start =
                situation.target == .empty
                ? HybridTime(microseconds: 0) : min(since, situation.mark?.time.next ?? since)
            next =
                pages.firstVersion(of: record, since: start, .oldestFirst) { [self] in
                    self.sends($0) && !$0.needsCustomerKey
                } ?? last
        }
        if next.needsCustomerKey, next.id == record.current?.id { return self.fail(.customerKey) }
        if !next.needsCustomerKey, situation.mark?.version != next.id { self.action = .send(next) }
        self.arrived = next
        guard next.id == last.id else { return self.remaining.pass(next) }
        self.remaining.since = nil
        self.remaining.compares = false
    }

    private mutating func fail(_ problem: ReplicationProblem) {
        self.action = nil
        self.arrived = nil
        self.isConfirmed = false
        self.remaining = self.pending
        self.remaining.problem = problem
        self.remaining.detail = ""
    }
}

extension Version {
    package var needsCustomerKey: Bool { self.encryption?.key.kind == .customer }
}
