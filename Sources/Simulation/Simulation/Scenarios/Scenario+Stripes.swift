import Runtime
import SimulatedRuntime

/// Runs with data disks and with coded content.
extension Scenario {
    /// Gives each machine two or three data disks; in most runs one of them fails.
    package mutating func addDisks() {
        var random = SplitMix64(seed: self.seed ^ 0x6469_736B_7300_0000)
        self.dataDisks = random.pick([2, 2, 3])
        if random.chance(permille: 700) { self.addFault(.failedDisks) }
    }

    /// Codes the content of all buckets, on three to six nodes.
    package mutating func codeContent() {
        var random = SplitMix64(seed: self.seed ^ 0x636F_6465_6400_0000)
        self.codesContent = true
        if self.nodes < 3 { self.nodes = 3 }
        if random.chance(permille: 150) { self.nodes = 6 }
        self.workload.hasStripes = true
        self.repairsOften = random.chance(permille: 200)
        if random.chance(permille: 200) { self.addFault(.corruptReplies) }
    }

    /// Adds a fault that damages chunks of one machine, if the others keep theirs.
    mutating func addFault(_ kind: FaultPlan.Kind) {
        guard self.nodes >= 3, self.layoutChanges == nil, self.faults != .none, !self.faults.has(kind) else { return }
        self.faults.kinds.append(kind)
    }

    #if INJECTED_BUGS
    /// Writes coded content under the faults with which the bug matters.
    mutating func exposeStripeBug(_ bug: InjectedBug) -> Bool {
        switch bug {
        case .stripeWithoutSpare, .unreachableIsZero: self.writeStripes(under: [.rollingIsolation])
        case .handoffDroppedBeforeParity:
            // A full node gets no chunks, while repair rounds run and all machines can be inspected.
            self.writeStripes(under: [.fullDisks])
            self.repairsOften = true
            self.phase = .seconds(5)
            self.workload.keys = 12
            self.workload.pauseMicroseconds = 600_000
        case .stripesNotMigrated:
            self.writeStripes(under: [])
            self.layoutChanges = LayoutChanges(kinds: [.swap], pauseMicroseconds: 20_000...100_000)
            self.layoutChanges?.scrapPermille = 1_000
            self.checksCleanup = false
            self.workload.keys = 12
        case .parityNotKept:
            self.writeStripes(under: [])
            self.workload.weights = [(.get, 5), (.upload, 80)]
        case .stripeTableIgnored: self.writeStripes(under: [.corruptReplies, .rollingIsolation])
        case .codedBodyPiggybacked: self.writeStripes(under: [])
        case .parityInUploadMemory:
            self.writeStripes(under: [])
            self.uploadBytes = 1 << 20
            self.workload.bodyPauseMicroseconds = 50_000
            self.expectEverySuccess()
        case .codedSourcePulled:
            self.writeStripes(under: [.failedDisks])
            self.dataDisks = 2
            self.checksCleanup = false
            self.workload.keys = 12
            self.workload.reducedPermille = 500
            self.workload.weights = [(.put, 30), (.copy, 70)]
            self.expectEverySuccess()
        case .stripeOnOneDisk:
            self.writeStripes(under: [])
            self.dataDisks = 2
        case .lostDiskCounted:
            self.writeStripes(under: [.failedDisks])
            self.dataDisks = 2
        case .movedBatchNotSynced, .holesBeforeMovedRows, .zeroesOverRecords:
            self.writeStripes(under: [.crashes, .drains])
            self.dataDisks = 2
            self.faults.downMilliseconds = 20...60
            self.workload.clients = 1
            self.workload.weights = [(.put, 50), (.get, 50)]
            self.injectedDelays[.batch] = InjectedDelay(200, 1...100, crashPermille: 1_000)
        case .redoLogOnDataDisk:
            self.writeStripes(under: [.failedDisks, .crashes])
            self.dataDisks = 2
            self.codesContent = false
            self.workload.hasStripes = false
            self.workload.clients = 1
            self.faults.downMilliseconds = 20...60
            self.workload.weights = [(.put, 100)]
            self.delay(at: .accept, 800, 100_000...400_000)
        default: return false
        }
        return true
    }
    #endif

    /// Three nodes whose clients write and read coded objects.
    private mutating func writeStripes(under faults: [FaultPlan.Kind]) {
        self.copyChunks(under: faults)
        self.nodes = 3
        self.codesContent = true
        self.workload.hasStripes = true
        self.searchesOrphans = false
        self.erasesEarly = false
        self.formsUnderFaults = false
        self.skewsFromStart = false
        self.encrypts = false
        self.workload.clients = 4
        self.workload.keys = 6
        self.workload.pauseMicroseconds = 200_000
        self.workload.reducedPermille = 0
        self.workload.weights = [(.put, 40), (.copy, 10), (.get, 50)]
    }

    private mutating func expectEverySuccess() {
        self.expectsNoFailure = true
        self.workload.copyTimeoutPermille = 0
        // Without contention no change has an unknown outcome.
        self.workload.affinityPermille = 1_000
        self.workload.keys = 20
    }
}
