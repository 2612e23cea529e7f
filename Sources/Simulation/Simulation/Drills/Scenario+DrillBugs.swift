import Runtime
import StoreModel

extension Scenario {
    #if INJECTED_BUGS
    /// Runs the drills in which the bug matters, after a few writes without faults.
    mutating func exposeDrillBug(_ bug: InjectedBug) -> Bool {
        switch bug {
        case .partsNotRepaired, .writeAcrossLossTrusted:
            self.drill([.failedDisk, .emptiedDisk])
            self.hasLongTransfers = true
        case .lossNotReported: self.drill([.emptiedDisk, .emptiedDisk])
        case .olderDiskTrusted: self.drill([.olderDisk, .olderDisk])
        case .copysetsIgnored: self.drill([.failedDisk, .failedDiskWithoutRoom])
        case .ownReadNotHedged:
            self.drill([.stalledDisk, .stalledDisk])
            self.codesContent = false
        case .stalledDiskCounted: self.drill([.stalledDisk, .stalledDisk])
        case .unscannedReportedLost, .surveyOutlastsScan, .unscannedVolumeRemoved:
            self.drill([.returnedDisks])
        case .undecidedRowsStay:
            self.drill([.lonelyWrite])
            self.encrypts = true
        case .fullNodeKeepsShare:
            self.drill([.fullNode])
            self.expiresObjects = true
        case .downloadWithoutReference:
            self.drill([.restart])
            self.hasLongTransfers = true
        case .finishWithoutAllNodes: self.freeze(.import)
        case .runnerNotConfirmed: self.freeze(self.seed.isMultiple(of: 2) ? .rollback : .copy)
        case .interruptedPageNotDecided: self.freeze(.move)
        case .absenceNotCommitted: self.freeze(.copy)
        case .abandonedWriteProposed, .lateForwardedChange:
            self.freeze([])
            self.abandonWrites()
            if bug == .lateForwardedChange { self.forwardAfter = 0 }
        default: return false
        }
        return true
    }

    private mutating func freeze(_ operation: JobDefinition.Operation) {
        self.freeze(Array(repeating: operation, count: 6))
    }

    private mutating func freeze(_ jobs: [JobDefinition.Operation]) {
        self.drill([])
        self.codesContent = false
        self.dataDisks = 0
        self.frozenJobs = jobs
    }
    #endif

    /// Three nodes with two data disks each, and coded content.
    private mutating func drill(_ faults: [DrillFault]) {
        self.contendForKeys(under: [])
        self.workload.clients = 1
        self.phase = .seconds(1)
        self.formsUnderFaults = false
        self.skewsFromStart = false
        self.encrypts = false
        self.codesContent = true
        self.dataDisks = 2
        self.drills = faults
    }
}
