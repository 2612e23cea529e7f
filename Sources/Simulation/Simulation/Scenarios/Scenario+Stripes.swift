import Runtime
import SimulatedRuntime

/// Runs with further disks and with coded content.
extension Scenario {
    /// Gives each machine two or three further disks; in most runs one of them fails.
    package mutating func addDisks() {
        var random = SplitMix64(seed: self.seed ^ 0x6469_736B_7300_0000)
        self.furtherDisks = random.pick([2, 2, 3])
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
    private mutating func addFault(_ kind: FaultPlan.Kind) {
        guard self.nodes >= 3, self.layoutChanges == nil, self.faults != .none,
            !self.faults.has(kind)
        else { return }
        self.faults.kinds.append(kind)
    }

    #if INJECTED_BUGS
    /// Writes coded content under the faults with which the bug matters.
    mutating func exposeStripeBug(_ bug: InjectedBug) -> Bool {
        switch bug {
        case .stripeWithoutSpare, .unreachableIsZero: self.writeStripes(under: [.rollingIsolation])
        case .handoffDroppedBeforeParity:
            // A full node gets no chunks, while repair rounds run and all machines can be
            // inspected.
            self.writeStripes(under: [.fullDisks])
            (self.repairsOften, self.phase) = (true, .seconds(5))
            (self.workload.keys, self.workload.pauseMicroseconds) = (12, 600_000)
        case .stripesNotMigrated:
            self.writeStripes(under: [])
            self.layoutChanges = LayoutChanges(kinds: [.swap], pauseMicroseconds: 20_000...100_000)
            self.layoutChanges?.scrapPermille = 1_000
            (self.checksCleanup, self.workload.keys) = (false, 12)
        case .parityNotKept:
            self.writeStripes(under: [])
            self.workload.weights = [(.get, 5), (.upload, 80)]
        case .stripeTableIgnored: self.writeStripes(under: [.corruptReplies, .rollingIsolation])
        case .codedBodyPiggybacked: self.writeStripes(under: [])
        case .parityInUploadMemory:
            self.writeStripes(under: [])
            (self.uploadBytes, self.workload.bodyPauseMicroseconds) = (1 << 20, 50_000)
            self.expectEverySuccess()
        case .codedSourcePulled:
            self.writeStripes(under: [.failedDisks])
            (self.furtherDisks, self.checksCleanup, self.workload.keys) = (2, false, 12)
            self.workload.reducedPermille = 500
            self.workload.weights = [(.put, 30), (.copy, 70)]
            self.expectEverySuccess()
        case .stripeOnOneDisk:
            self.writeStripes(under: [])
            self.furtherDisks = 2
        case .lostDiskCounted:
            self.writeStripes(under: [.failedDisks])
            self.furtherDisks = 2
        case .redoLogOnDataDisk:
            self.writeStripes(under: [.failedDisks, .crashes])
            (self.furtherDisks, self.codesContent, self.workload.hasStripes) = (2, false, false)
            (self.workload.clients, self.faults.downMilliseconds) = (1, 20...60)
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
        (self.nodes, self.codesContent, self.workload.hasStripes) = (3, true, true)
        (self.searchesOrphans, self.erasesEarly, self.formsUnderFaults) = (false, false, false)
        (self.skewsFromStart, self.encrypts) = (false, false)
        (self.workload.clients, self.workload.keys) = (4, 6)
        (self.workload.pauseMicroseconds, self.workload.reducedPermille) = (200_000, 0)
        self.workload.weights = [(.put, 40), (.copy, 10), (.get, 50)]
    }

    private mutating func expectEverySuccess() {
        (self.expectsNoFailure, self.workload.copyTimeoutPermille) = (true, 0)
        // Without contention no change has an unknown outcome.
        (self.workload.affinityPermille, self.workload.keys) = (1_000, 20)
    }
}
