package import Register
package import StoreModel

/// A change of an object that may concern archived versions.
package protocol PagedChange: Sendable {
    associatedtype Outcome: Sendable

    /// As ``RegisterChange/apply(to:ballot:)``; the decision is void if pages are missing.
    func apply(
        to value: RegisterValue?,
        ballot: Ballot,
        pages: inout PageSet
    ) throws(RecordError) -> ChangeDecision<Outcome>

    /// See ``RegisterChange/effects(of:)``.
    func effects(of outcome: Outcome) -> [ObjectEffect]

    /// See ``RegisterChange/replicationEffect(of:)``.
    func replicationEffect(of outcome: Outcome) -> ReplicationEffect?
}

/// Executes a ``PagedChange`` if the pages that were read for it are those that it needs (rule V7).
package struct ChangeWithPages<Base: PagedChange>: RegisterChange {
    package enum Outcome: Sendable {
        case executed(Base.Outcome)
        /// On this value the change needs other pages; nothing changes.
        case needsPages(RegisterValue?)
    }

    private let base: Base
    private let pages: PageSet

    package init(_ base: Base, _ pages: PageSet) {
        assert(pages.missing.isEmpty, "The pages were read.")
        self.base = base
        self.pages = pages
    }

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Outcome> {
        var pages = self.pages
        let decision = try self.base.apply(to: value, ballot: ballot, pages: &pages)
        return pages.missing.isEmpty ? decision.map { .executed($0) } : .keep(.needsPages(value))
    }

    package func effects(of outcome: Outcome) -> [ObjectEffect] {
        if case .executed(let outcome) = outcome { self.base.effects(of: outcome) } else { [] }
    }

    package func replicationEffect(of outcome: Outcome) -> ReplicationEffect? {
        guard case .executed(let outcome) = outcome else { return nil }
        return self.base.replicationEffect(of: outcome)
    }
}
