package import Register
package import StoreModel
import Synchronization

/// A ballot prepared ahead of a change, for the operation that requested it and for all other changes of the register:
/// the first one takes it.
///
/// Paxos allows only one value per ballot, so the ballot is used once.
package final class SharedBallot: Sendable {
    package let prepared: PreparedBallot
    private let isTaken = Mutex(false)

    init(_ prepared: PreparedBallot) { self.prepared = prepared }

    package var ballot: Ballot { self.prepared.ballot }

    /// - Returns: nil if another change has taken it.
    func take() -> PreparedBallot? {
        self.isTaken.withLock { isTaken in
            defer { isTaken = true }
            return isTaken ? nil : self.prepared
        }
    }
}
