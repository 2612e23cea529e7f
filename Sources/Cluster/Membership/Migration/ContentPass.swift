import Maintenance
import Placement
import Runtime
import StoreModel
import Synchronization

/// State of content migration between two passes.
///
/// After a pass over all manifests only the chunks that were under-replicated are checked again: operations that store
/// more ensure their replication (`ManifestStore.ensureReplicated`).
final class ContentProgress: Sendable {
    /// Under-replicated chunks remembered, at most; with more, all manifests are read again.
    static let chunksMax = 4_096

    private struct State {
        var start: MonotonicInstant?
        var underReplicated: [UnderReplicatedChunk]?
        var skipped: RegisterKey?
        var givesUpWith: Set<NodeID>?
    }

    private let state = Mutex(State())

    /// Records the start of a pass.
    ///
    /// - Returns: the time since the first one started.
    func start(at now: MonotonicInstant) -> Duration {
        self.state.withLock { state in
            let start = state.start ?? now
            state.start = start
            return now.elapsed(since: start)
        }
    }

    /// The ``ContentPass/skipped`` record of the last pass.
    var skipped: RegisterKey? {
        get { self.state.withLock { $0.skipped } }
        set { self.state.withLock { $0.skipped = newValue } }
    }

    /// The nodes that were up when an operator gave up the content that they lack; nil if none has.
    var givesUpWith: Set<NodeID>? {
        get { self.state.withLock { $0.givesUpWith } }
        set { self.state.withLock { $0.givesUpWith = newValue } }
    }

    /// Nil until a pass has read all manifests.
    var underReplicated: [UnderReplicatedChunk]? {
        get { self.state.withLock { $0.underReplicated } }
        set { self.state.withLock { $0.underReplicated = newValue } }
    }
}

/// One pass of content migration.
struct ContentPass {
    let joint: Layout
    /// Nodes that responded when the pass started; it calls no others.
    let up: Set<NodeID>
    /// Whether `contentTimeout` has passed, so that fewer copies are enough.
    let isOverdue: Bool
    /// Whether nodes leave and fewer than three stay, so that an unnoticed damage could be that of the last copy.
    let verifiesCopies: Bool
    var batch = RepairBatch()
    /// The partition of the last manifest read.
    var position: PartitionID?
    /// Chunks that are not on all of their primary replicas, at most ``ContentProgress/chunksMax``.
    var underReplicated: [UnderReplicatedChunk] = []
    /// Whether there were more of them.
    var isTruncated = false
    /// A record that cannot be decoded, whose chunks may be on their old nodes only.
    var skipped: RegisterKey?
    /// Chunks that some node has, but too few.
    var scarce = 0
    /// Chunks that no responding node has.
    var lost: [ChunkName] = []
    /// The upload of the last part, and its storage class if it is open: the parts of one upload follow each other.
    var upload: (manifest: ManifestID, storageClass: StorageClass?)?

    init(_ joint: Layout, up: Set<NodeID>, isOverdue: Bool) {
        self.joint = joint
        self.up = up
        self.isOverdue = isOverdue
        let staying = joint.record.nodes.count { $0.capacityBytes > 0 }
        self.verifiesCopies = staying < min(3, joint.members.count)
    }
}
