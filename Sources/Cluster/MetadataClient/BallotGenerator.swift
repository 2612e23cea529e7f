package import Runtime
package import StoreModel
import Synchronization

/// Generates ballots that are unique in the cluster: each has the node's number and incarnation, and a sequence number.
package final class BallotGenerator: Sendable {
    private struct State {
        var node: UInt16 = 0
        var sequence: UInt16 = 0
        /// The highest round drawn from the clock.
        var round: UInt64 = 0
        /// The highest round drawn for recent manifests, whose rounds do not follow the clock.
        ///
        /// When one is evicted, 32,768 others have drawn ballots since, with other sequence numbers.
        var manifests = BoundedCache<ManifestID, UInt64>(countMax: 32_768)
        var time: UInt64 = 0
    }

    private let state = Mutex(State())
    package let incarnation: UInt32
    private let clock: any TimeSource

    package init(incarnation: UInt32, clock: any TimeSource) {
        self.incarnation = incarnation
        self.clock = clock
    }

    /// Sets the node's number in the layout.
    ///
    /// Before the first layout, its proposers use their index among the configured nodes.
    package func become(node: UInt16) { self.state.withLock { $0.node = node } }

    /// The number of the node in its ballots.
    package var node: UInt16 { self.state.withLock { $0.node } }

    /// A new ballot above `other` for the register of `key`.
    package func ballot(above other: Ballot, for key: RegisterKey) -> Ballot {
        let wall = self.clock.wallMicroseconds
        return self.state.withLock { state in
            state.sequence &+= 1
            let round: UInt64
            if case .manifest(let manifest) = key {
                let drawn = state.manifests.value(for: manifest) ?? 0
                round = max(other.round, manifest.creationBallot.round, drawn) + 1
                state.manifests.insert(round, for: manifest)
            } else {
                round = max(other.round + 1, wall, state.round + 1)
                state.round = round
            }
            return self.ballot(round, state: state)
        }
    }

    /// The id of a new manifest, with its register in `partition`.
    package func manifest(in partition: PartitionID) -> ManifestID {
        let wall = self.clock.wallMicroseconds
        return self.state.withLock { state in
            state.sequence &+= 1
            state.round = max(wall, state.round + 1)
            return ManifestID(partition: partition, creationBallot: self.ballot(state.round, state: state))
        }
    }

    /// The wall-clock time, strictly increasing within this process.
    package func now() -> HybridTime {
        let wall = self.clock.wallMicroseconds
        return self.state.withLock { state in
            state.time = max(wall, state.time + 1)
            return HybridTime(microseconds: state.time)
        }
    }

    private func ballot(_ round: UInt64, state: borrowing State) -> Ballot {
        Ballot(round: round, node: state.node, incarnation: self.incarnation, sequence: state.sequence)
    }
}
