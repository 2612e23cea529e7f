package import StoreModel

/// The time at which lifecycle rules are evaluated, and the length of a day.
package struct LifecycleClock: Hashable, Sendable {
    package let now: HybridTime
    package let day: LifecycleDay
    /// Decides which retentions have ended; a locked version is not due.
    package var authority = LockAuthority.none

    package init(now: HybridTime, day: LifecycleDay) {
        self.now = now
        self.day = day
    }

    /// Whether `days` have passed since `start`.
    func hasPassed(_ days: UInt32, since start: HybridTime) -> Bool {
        self.day.end(of: days, after: start) <= self.now
    }
}

/// The entries of a key that are due by lifecycle rules.
package struct DueEntries: Hashable, Sendable {
    /// The current version: removed, or hidden in a versioned bucket.
    package var current: VersionID?
    /// Noncurrent versions, and an expired delete marker: newest first.
    package var versions: [VersionID] = []

    /// Whether archived versions may be due; ``versions`` is empty then.
    package var needsPages = false

    package var isEmpty: Bool {
        self.current == nil && self.versions.isEmpty && !self.needsPages
    }
}

extension LifecycleRules {
    /// The entries of a key that are due.
    ///
    /// A current version becomes noncurrent when it is hidden, and only then ages as one.
    package func dueEntries(in record: ObjectRecord, of key: ObjectKey, at clock: LifecycleClock) -> DueEntries {
        let due = self.evaluate(record, of: key, at: clock)
        assert(
            due == self.evaluate(record.lifecycleFields, of: key, at: clock),
            "The reduced record of a scan gives the same result."
        )
        assert(due.versions.count + (due.current == nil ? 0 : 1) <= record.versions.count, "A version is due once.")
        return due
    }

    private func evaluate(_ record: ObjectRecord, of key: ObjectKey, at clock: LifecycleClock) -> DueEntries {
        var due = DueEntries()
        let rules = self.rules.filter { $0.isEnabled && $0.filter.matches(key) }
        guard !rules.isEmpty else { return due }
        if let current = record.current, rules.contains(where: { $0.expires(current, key, clock) }) {
            due.current = current.id
        }
        guard record.archive == nil else {
            due.needsPages = record.current == nil || rules.contains { $0.noncurrent != nil }
            return due
        }
        if let newest = record.newest, newest.isMarker, record.versions.count == 1,
            rules.contains(where: { $0.expiresMarker(newest, key, clock) })
        {
            due.versions.append(newest.id)
        }
        for index in record.versions.indices.dropFirst() {
            let version = record.versions[index]
            let replaced = record.versions[index - 1].modified
            guard
                rules.contains(where: {
                    $0.expiresNoncurrent(version, key, replaced: replaced, newer: index - 1, clock)
                })
            else { continue }
            due.versions.append(version.id)
        }
        return due
    }

    /// Whether an upload of a key is due.
    package func aborts(_ key: ObjectKey, initiated: HybridTime, at clock: LifecycleClock) -> Bool {
        self.abort(ofUploadTo: key, initiated: initiated, day: clock.day).map {
            $0.time <= clock.now
        } ?? false
    }

    /// Evaluates the oldest `limit` versions from the number `start` on, of a key with pages.
    ///
    /// - Returns: those that are due, and the number from which further ones may be; nil if none.
    func dueVersions(
        in record: ObjectRecord,
        of key: ObjectKey,
        from start: UInt64,
        limit: Int,
        at clock: LifecycleClock,
        _ pages: inout PageSet
    ) -> (due: [Version], next: UInt64?) {
        let rules = self.rules.filter { $0.isEnabled && $0.filter.matches(key) }.compactMap(\.noncurrent)
        // With this many newer ones they are evaluated as among all versions of the key.
        let newer = min(Limit.versions, Int(rules.compactMap(\.kept).max() ?? 0)) + 1
        let window = pages.versions(of: record, in: start..<UInt64.max, .oldestFirst, limit: limit + newer)
        // A delete marker expires only if no version is older.
        guard pages.missing.isEmpty, start == 0 || window.count > 1 else { return ([], nil) }
        let part = ObjectRecord(versions: window.reversed(), garbage: [], modified: record.modified)
        let due = Set(self.evaluate(part, of: key, at: clock).versions)
        let next = window.dropFirst(limit).first.flatMap { next in
            rules.contains { clock.hasPassed($0.days, since: next.modified) } ? next.sequence : nil
        }
        assert(next ?? .max > start, "The evaluation makes progress.")
        return (window.prefix(limit).filter { due.contains($0.id) }, next)
    }
}

extension LifecycleRule {
    fileprivate func expires(_ current: Version, _ key: ObjectKey, _ clock: LifecycleClock) -> Bool {
        self.expiry(of: current, key, clock.day).map { $0 <= clock.now } ?? false
    }

    /// Whether a delete marker without other versions of its key expires.
    fileprivate func expiresMarker(_ marker: Version, _ key: ObjectKey, _ clock: LifecycleClock) -> Bool {
        assert(self.isEnabled, "Only enabled rules are evaluated.")
        assert(marker.isMarker, "Other versions have their own rules.")
        if case .markers(let isRemoved) = self.expiration {
            return isRemoved && self.filter.matches(key, marker)
        }
        return self.expires(marker, key, clock)
    }

    /// Whether a noncurrent version expires.
    ///
    /// - Parameters:
    ///   - version: The version.
    ///   - key: Its key.
    ///   - replaced: When it became noncurrent.
    ///   - newer: Number of newer noncurrent versions.
    ///   - clock: The time of the evaluation.
    /// - Returns: whether the rule removes it.
    fileprivate func expiresNoncurrent(
        _ version: Version,
        _ key: ObjectKey,
        replaced: HybridTime,
        newer: Int,
        _ clock: LifecycleClock
    ) -> Bool {
        assert(self.isEnabled, "Only enabled rules are evaluated.")
        guard let noncurrent = self.noncurrent, self.filter.matches(key, version),
            version.lock.refusalOfDeletion(by: clock.authority) == nil
        else { return false }
        return newer >= Int(noncurrent.kept ?? 0) && clock.hasPassed(noncurrent.days, since: replaced)
    }

}
