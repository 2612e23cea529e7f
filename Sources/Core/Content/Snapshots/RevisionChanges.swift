package import Register
package import StoreModel

/// Removes the revisions of a key that no snapshot shows; it is idempotent.
///
/// Any record of the bucket will do, however old: snapshots that it lacks close its generation or a later one. Source:
/// docs/protocol/snapshots.md, rule S4.
package struct PruneChange: RegisterChange {
    /// The generations that the listed snapshots close.
    private let shown: [UInt64]
    /// Those of them whose revisions count in quotas.
    private let charged: [UInt64]
    /// The generation of the bucket's record.
    private let generation: UInt64

    /// `bucket` is nil if it does not exist any more.
    package init(by bucket: BucketRecord?, under format: ClusterFormat) {
        self.charged = bucket?.snapshots.filter { format < .fourth || $0.kind != .helper }.map(\.generation) ?? []
        self.shown = bucket?.snapshots.map(\.generation) ?? []
        self.generation = bucket?.generation ?? .max
    }

    /// Whether the revision is removed, or stops to count in quotas.
    package func changes(_ revision: Revision) -> Bool { self.removes(revision) || self.exempts(revision) }

    private func exempts(_ revision: Revision) -> Bool {
        revision.isCharged && !self.removes(revision) && revision.generations.upperBound <= self.generation
            && !self.charged.contains(where: revision.generations.contains)
    }

    private func removes(_ revision: Revision) -> Bool {
        revision.generations.upperBound <= self.generation && !self.shown.contains(where: revision.generations.contains)
    }

    /// - Returns: the number of revisions removed; those without room in the garbage list stay.
    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Int> {
        var record = try ObjectRecord(value)
        let before = record.revisions.count
        if let ceiling = record.prune(at: ballot, self.removes) { return .retry(above: ceiling) }
        let exempted = record.revisions.indices.filter { self.exempts(record.revisions[$0]) }
        for index in exempted { record.revisions[index].isCharged = false }
        guard record.revisions.count < before || !exempted.isEmpty else { return .keep(0) }
        return record.decision(before - record.revisions.count).checked(after: value, at: ballot)
    }
}

/// Replaces wrapped keys in the revisions of a key, for a rotation of cluster keys; idempotent.
package struct RewrapRevisionsChange: RegisterChange {
    private let replacements: [WrappedKey: WrappedKey]

    package init(_ replacements: [WrappedKey: WrappedKey]) { self.replacements = replacements }

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Void> {
        var record = try ObjectRecord(value)
        let before = record.revisions
        for (index, revision) in before.enumerated() {
            guard let old = revision.version.encryption?.key else { continue }
            record.revisions[index].version.encryption?.key = self.replacements[old] ?? old
        }
        guard record.revisions != before else { return .keep(()) }
        return record.decision(()).checked(after: value, at: ballot)
    }
}

extension ObjectRecord {
    /// Removes revisions; the last one of a dropped version lists its reference as garbage.
    ///
    /// - Returns: nil, or a ceiling that the ballot has to exceed; the record is then discarded.
    mutating func prune(at ballot: Ballot, _ isUnneeded: (Revision) -> Bool) -> Ballot? {
        for index in self.revisions.indices.reversed() where isUnneeded(self.revisions[index]) {
            let revision = self.revisions.remove(at: index)
            guard revision.isOwner else { continue }
            switch self.addGarbage(of: revision.version, at: ballot) {
            case .dropped: break
            case .above(let ceiling): return ceiling
            case .refused: self.revisions.insert(revision, at: index)
            }
        }
        return nil
    }
}
