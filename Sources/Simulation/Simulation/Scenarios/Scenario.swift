import Content
package import Runtime
import SimulatedRuntime
package import StoreModel

/// Parameters of a run: cluster, faults, workload and timing.
package struct Scenario: Sendable {
    package var seed: UInt64
    package var nodes: Int
    package var faults: FaultPlan
    package var workload: Workload
    #if INJECTED_BUGS
    /// Bug to inject; nil for none.
    package var injectedBug: InjectedBug?
    #endif
    /// Whether wall clocks are skewed from the start, not only after crashes.
    package var skewsFromStart: Bool
    /// Timeout of register requests to replicas.
    package var registerTimeout: Duration
    /// Age at which tombstones are erased, with `erasesEarly`.
    package var tombstoneAge: Duration
    /// Whether the manifest of a short body travels with its chunk.
    package var piggybacksManifests = true
    /// Whether all chunks go through relays, however short they are.
    package var relaysChunks = false
    /// Whether tombstones are erased during the run.
    package var erasesEarly: Bool
    /// Whether messages are lost and machines crash while the cluster forms.
    package var formsUnderFaults: Bool
    /// Whether orphan searches run continuously, also on references of in-flight operations.
    package var searchesOrphans: Bool
    /// Versions that share a manifest before a child manifest is created; few, so that there are children.
    package var versionReferences: Int
    /// Minimum size of a segment list that is stored detached from its row; small, so that there are detached lists.
    package var detachedListBytes: Int
    /// Whether the nodes' own orphan searches skip in-flight operations.
    package var sparesInFlight: Bool
    /// Delays at failpoints, in the light and the heavy phase.
    package var injectedDelays: [Failpoint: InjectedDelay]
    /// Average pause between two garbage collections of a node under load; nil for the default.
    package var collectionPause: Duration?
    /// Average pause between two orphan searches of a node under load; nil for the default.
    package var orphanSearchPause: Duration?
    /// How long replaced content is kept for readers.
    package var releaseGrace: Duration
    /// Layout changes under load; nil for none.
    package var layoutChanges: LayoutChanges?
    /// Lost attempts after which a change is forwarded; 0 forwards every change.
    package var forwardAfter: Int
    /// Whether the run ends with checks of repair and garbage collection.
    package var checksCleanup: Bool
    /// Whether a further bucket has a lifecycle rule: see ``ExpiryClient``.
    package var expiresObjects = false
    /// Whether jobs run on further buckets: see ``JobClient``.
    package var hasJobs = false
    /// Whether a further bucket moves in from another store: see ``ImportClient``.
    package var hasImports = false
    /// Whether that move is live: see ``LiveClient``.
    package var movesLive = false
    /// Whether the buckets subscribe to webhooks: see ``EventClient``.
    package var hasEvents = false
    /// Whether the buckets have a second site: see ``ReplicationClient``.
    package var replicates = false
    /// Whether a further bucket sends recovery points to a second cluster: see ``PointClient``.
    package var hasPoints = false
    /// Whether a further bucket has object lock: see ``LockClient``.
    package var hasLocks = false
    /// Whether a further bucket has logs that grow: see ``AppendClient``.
    package var hasAppends = false
    /// Whether nodes encrypt objects, and their key is rotated: see ``KeyOperator``.
    package var encrypts = false
    /// Whether a further bucket has snapshots, rollbacks and forks: see ``SnapshotClient``.
    package var hasSnapshots = false
    /// Whether buckets have the code 4+2, if there are three nodes or more: see ``CodeOperator``.
    package var codesContent = false
    /// Disks of each machine besides that of its data directory.
    package var dataDisks = 0
    /// The zones over which the machines are spread in turn; nil gives each its own.
    package var zones: Int?
    /// Whether drills have uploads and downloads that outlast their faults.
    package var hasLongTransfers = false
    /// The fault of each ``Drill``; they follow the three phases.
    package var drills: [DrillFault] = []
    /// The job of each ``FrozenRunner``; they precede the drills.
    package var frozenJobs: [JobDefinition.Operation] = []
    /// The number of each ``AbandonedWrite``; they precede the drills.
    package var abandonedWrites = 0
    /// Longest time of one change of a register.
    package var changeDeadline = Duration.seconds(3)
    /// Whether repair rounds run every second, so that many meet faults.
    package var repairsOften = false
    /// Memory of the uploads of each coordinator, in bytes; nil for the default.
    package var uploadBytes: Int?
    /// Longest pause in the slow bodies of that client.
    package var slowBodyMicroseconds = 200_000
    /// Its bodies per 1,000 that are slow.
    package var slowBodyPermille = 100
    /// Whether every operation must succeed, or be refused for a reason of its own.
    package var expectsNoFailure = false
    /// Length of each of the three phases, in virtual time.
    package var phase: Duration

    /// Small manifests have few children, too, so that their trees get several levels.
    var referenceLimits: ReferenceLimits {
        let isSmall = self.versionReferences < Limit.versionReferences
        return ReferenceLimits(versions: self.versionReferences, children: isSmall ? 2 : Limit.childReferences)
    }

    /// Draws all parameters from the seed.
    package init(seed: UInt64) {
        var random = SplitMix64(seed: seed ^ 0x7472_696F_6C65_7400)
        self.seed = seed
        self.nodes = random.pick([3, 3, 3, 3, 3, 3, 4, 4, 5, 5, 1, 2])
        self.faults = FaultPlan(&random)
        self.workload = Workload(&random)
        self.searchesOrphans = random.chance(permille: 400)
        self.formsUnderFaults = random.chance(permille: 300)
        self.erasesEarly = random.chance(permille: 250)
        self.versionReferences = random.pick([1, 2, 3, Limit.versionReferences])
        self.detachedListBytes = Limit.detachedListBytes
        self.forwardAfter = 3
        self.skewsFromStart = self.faults.has(.skew) && random.chance(permille: 500)
        self.registerTimeout = .milliseconds(500)
        self.tombstoneAge = .milliseconds(150)
        self.sparesInFlight = true
        self.injectedDelays = [:]
        self.releaseGrace = .seconds(1)
        self.checksCleanup = true
        self.phase = .seconds(3)
        self.workload.weights.append((.upload, random.pick([0, 0, 20, 60])))
        self.drawDetachedLists()
        self.drawForwarding()
        self.drawCopyTimeouts()
        self.drawRenames()
        self.drawRetries()
        self.drawLayoutChanges()
        self.drawVersions()
        var delays = SplitMix64(seed: seed ^ 0x7261_7265_0000_0001)
        self.injectedDelays = InjectedDelay.draw(&delays)
        var jobs = SplitMix64(seed: seed ^ 0x6A6F_6273_0000_0000)
        if jobs.chance(permille: 600) {
            self.delay(at: .job, 100, 1_000...300_000, crashPermille: 100)
        }
        self.drawRelays()
        self.drawFeatures()
    }

    /// Whether the wall clocks of all nodes agree at all times.
    var hasExactClocks: Bool {
        !self.faults.has(.skew) && !self.faults.has(.resettingClocks) && !self.skewsFromStart
            && !self.faults.hasFastClock
    }

    // Each of these draws from a generator of its own: new parameters do not change the others.

    /// In some runs all chunks have relays, and in most of these they fail at each of their steps.
    private mutating func drawRelays() {
        var random = SplitMix64(seed: self.seed ^ 0x7265_6C61_7973_0000)
        self.relaysChunks = random.chance(permille: 400)
        guard self.relaysChunks, random.chance(permille: 700) else { return }
        self.delay(at: .relay, 100, 1_000...700_000, crashPermille: 300)
    }

    /// In some runs clients disconnect during copies.
    private mutating func drawCopyTimeouts() {
        var random = SplitMix64(seed: self.seed ^ 0x7061_7469_656E_6365)
        self.workload.copyTimeoutPermille = random.pick([0, 200, 600])
    }

    /// In some runs answers are lost, and clients retry.
    private mutating func drawRetries() {
        var random = SplitMix64(seed: self.seed ^ 0x7265_7472_6965_7300)
        self.workload.retryPermille = random.pick([0, 0, 200, 600])
    }

    /// In some runs objects are renamed.
    private mutating func drawRenames() {
        var random = SplitMix64(seed: self.seed ^ 0x7265_6E61_6D65_0000)
        let weight = random.pick([0, 0, 0, 10, 40])
        if weight > 0 { self.workload.weights.append((.rename, weight)) }
    }

    /// A segment takes 40 bytes: in most runs every segment list is detached, in some those of two segments or more.
    private mutating func drawDetachedLists() {
        var random = SplitMix64(seed: self.seed ^ 0x7461_696C_7300_0000)
        self.detachedListBytes = random.pick([40, 40, 40, 80, Limit.detachedListBytes])
    }

    private mutating func drawLayoutChanges() {
        var random = SplitMix64(seed: self.seed ^ 0x6C61_796F_7574_0002)
        if self.nodes >= 3, random.chance(permille: Self.layoutPermille) { self.changeLayouts() }
    }

    /// Seeds with layout changes per 1,000 seeds with three nodes or more.
    private static let layoutPermille = 200

    /// In some runs all changes are forwarded, and in some many clients write few keys.
    private mutating func drawForwarding() {
        var random = SplitMix64(seed: self.seed ^ 0x666F_7277_6172_6400)
        self.forwardAfter = random.pick([0, 1, 3, 3])
        guard random.chance(permille: 200) else { return }
        self.workload.clients = 6
        self.workload.keys = 2
        self.workload.pauseMicroseconds = min(self.workload.pauseMicroseconds, 80_000)
    }

    private mutating func change(_ changes: LayoutChanges) {
        self.layoutChanges = changes
        // A layout change removes one replica: the others must stay intact.
        let kinds = self.faults.kinds.filter {
            ![.lostDisks, .bitFlips, .failedDisks, .corruptReplies].contains($0)
        }
        if kinds != self.faults.kinds { self.faults.kinds = kinds }
    }

    /// Adds layout changes to any seed.
    package mutating func changeLayouts() {
        var random = SplitMix64(seed: self.seed ^ 0x6C61_796F_7574_0001)
        self.nodes = max(3, self.nodes)
        self.change(LayoutChanges(&random))
    }
}
