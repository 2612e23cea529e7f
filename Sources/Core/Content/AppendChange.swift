package import Register
package import StoreModel

/// Replaces the current version of a key by a longer one, if the key still has the very version that was extended.
///
/// Source: docs/protocol/appends.md, rules APPEND-1 and APPEND-2.
package struct AppendChange: RegisterChange {
    package enum Outcome: Hashable, Sendable {
        case executed(PutChange.Outcome)
        /// The key has another object, or none; nothing changes.
        case overtaken
        /// The extended version has other tags, grants or keys by now, and is this one; nothing changes.
        case edited(Version)
    }

    private let put: PutChange
    /// Nil if the append creates the object.
    private let base: Version?
    #if INJECTED_BUGS
    package var ignoresVersion = false
    package var ignoresEdits = false
    #endif

    /// The key of `attempt` covers the offset and the new bytes; `began` is when this try arrived.
    package init(_ version: Version, extending base: Version?, attempt: RequestTry?, began: HybridTime) {
        // As in a copy, the ETag depends on what the first try has found, so a retry does not compare it.
        let request = attempt.map { PutChange.Request(.copy(source: nil), $0, began: began) }
        self.put = PutChange(version, condition: .none, request: request)
        self.base = base
    }

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Outcome> {
        if let first = try self.put.firstTry(in: value) { return .keep(.executed(.repeated(first))) }
        if let conflict = self.conflict(with: try ObjectRecord(value).current) { return .keep(conflict) }
        return try self.put.apply(to: value, ballot: ballot).map { .executed($0) }
    }

    private func conflict(with current: Version?) -> Outcome? {
        #if INJECTED_BUGS
        if self.ignoresVersion || self.ignoresEdits && current?.id == self.base?.id { return nil }
        #endif
        // An import may replace the lost content of a version.
        guard current?.id == self.base?.id, current?.content == self.base?.content else { return .overtaken }
        guard let current, let base = self.base else { return nil }
        let isSame = current.tags == base.tags && current.access == base.access && current.encryption == base.encryption
        return isSame ? nil : .edited(current)
    }

    package func effects(of outcome: Outcome) -> [ObjectEffect] {
        if case .executed(let outcome) = outcome { self.put.effects(of: outcome) } else { [] }
    }

    package func replicationEffect(of outcome: Outcome) -> ReplicationEffect? {
        if case .executed(let outcome) = outcome { self.put.replicationEffect(of: outcome) } else { nil }
    }
}
