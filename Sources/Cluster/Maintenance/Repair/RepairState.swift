import MetadataClient
import Runtime
import StoreModel
import Synchronization

/// What repair remembers between its rounds, and what other parts request of it.
final class RepairState: Sendable {
    struct State: Sendable {
        var repair = RepairStatus()
        var scrub = ScrubStatus()
        /// Set if a round is to run now.
        var requestedRound: RepairReason?
        /// Whether a scrub is to start now, at the first chunk.
        var isScrubRequested = false
        /// Whether anti-entropy is to run now.
        var isAntiEntropyRequested = false
        /// The members that responded to the last probe, this node included.
        var up: Set<NodeID> = []
        /// The newest incarnation of each other member that has announced one.
        var incarnations: [NodeID: UInt32] = [:]
        /// Storage classes of manifests whose chunks are here: they never change.
        var storageClasses = BoundedCache<ManifestID, StorageClass>(countMax: 65_536)

        /// Whether the last round has left a readable stripe incomplete, or another round is due.
        var mayHaveDegradedStripes: Bool {
            self.repair.isRunning || self.repair.rounds == 0 || self.requestedRound != nil
                || (0..<ErasureCode.standard.parity).contains {
                    self.repair.last.stripes[$0] != nil
                }
        }
    }

    private let state = Mutex(State())

    func update<Value: Sendable>(_ body: (inout State) -> Value) -> Value {
        self.state.withLock { body(&$0) }
    }

    /// Requests a round now; an earlier request stays.
    func requestRound(_ reason: RepairReason) {
        self.state.withLock { $0.requestedRound = $0.requestedRound ?? reason }
    }

    func storageClass(of manifest: ManifestID) -> StorageClass? {
        self.state.withLock { $0.storageClasses.value(for: manifest) }
    }

    func remember(_ storageClass: StorageClass, of manifest: ManifestID) {
        self.state.withLock { $0.storageClasses.insert(storageClass, for: manifest) }
    }
}
