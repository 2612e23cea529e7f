import Content
package import StoreModel
import Synchronization

/// Options of one change of a register.
package struct WriteTerms: Sendable {
    /// The bucket generation that the change carries; 0 for registers that have none.
    var generation: UInt64 = 0
    /// A ballot prepared ahead.
    var promised: SharedBallot?
    package var reference: ReferenceGuard?
    /// Runs between each prepare and its accept, and withdraws the change by throwing.
    var beforeAccept: (@Sendable () async throws -> Void)?
    /// Runs after that, and withdraws the change with `cancelled` by returning true.
    package var isAbandoned: (@Sendable () -> Bool)?
    /// Whether the change may end with ``Yielded``.
    var mayYield = false
    /// Longest time in the queue and in attempts; nil stands for ``MetadataSettings/changeDeadline``.
    package var deadline: Duration?
    /// Whether the change is allowed during a rollback, since it changes nothing that one restores.
    var ignoresFreeze: Bool
    /// Whether the change is not that of a client, and so leaves the `ImportState` to an import.
    package var keepsImportState: Bool
    /// Whether a bucket with recovery points allows the change, since it ends no current version.
    package var needsNoTicket = false
    /// Whether events call the new version a copy.
    package var isCopy = false
    /// The source of that copy, if the bucket replicates; a closure keeps the terms small.
    package var copySource: (@Sendable () -> CopiedObject?)?

    package init(
        generation: UInt64 = 0,
        promised: SharedBallot? = nil,
        reference: ReferenceGuard? = nil,
        mayYield: Bool = false,
        deadline: Duration? = nil,
        ignoresFreeze: Bool = false,
        keepsImportState: Bool = false
    ) {
        self.generation = generation
        self.promised = promised
        self.reference = reference
        self.mayYield = mayYield
        self.deadline = deadline
        self.ignoresFreeze = ignoresFreeze
        self.keepsImportState = keepsImportState
    }
}

/// Thrown when a change gives way to competing coordinators; it has no effect, now or later.
struct Yielded: Error {}

/// The reference to a manifest that a change relies on: no accept with the change is sent at a ballot above the
/// reference's ceiling.
///
/// Rule R2 of docs/protocol/content.md.
package final class ReferenceGuard: Sendable {
    private let state: Mutex<Ballot>
    private let raise: @Sendable (Ballot) async throws -> Void

    /// `raise` makes the reference cover a ballot above its ceiling, or throws.
    package init(ceiling: Ballot, raise: @escaping @Sendable (Ballot) async throws -> Void) {
        self.state = Mutex(ceiling)
        self.raise = raise
    }

    /// Combines guards into one that covers a ballot if all of them do; nil if there are none.
    package convenience init?(all guards: [ReferenceGuard]) {
        guard let ceiling = guards.map(\.ceiling).min() else { return nil }
        self.init(ceiling: ceiling) { ballot in
            for each in guards where each.ceiling < ballot.ceiling { try await each.raise(ballot) }
        }
    }

    var ceiling: Ballot { self.state.withLock { $0 } }

    /// Returns once an accept may be sent at `ballot`.
    func cover(_ ballot: Ballot) async throws {
        guard ballot > self.ceiling else { return }
        try await self.raise(ballot)
        self.state.withLock { $0 = max($0, ballot.ceiling) }
    }
}
