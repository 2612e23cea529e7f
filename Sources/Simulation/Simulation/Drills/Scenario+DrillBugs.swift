import Runtime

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
        case .undecidedRowsStay:
            self.drill([.lonelyWrite])
            self.encrypts = true
        case .fullNodeKeepsShare:
            self.drill([.fullNode])
            self.expiresObjects = true
        case .downloadWithoutReference:
            self.drill([.restart])
            self.hasLongTransfers = true
        default: return false
        }
        return true
    }
    #endif

    /// Three nodes with two further disks each, and coded content.
    private mutating func drill(_ faults: [DrillFault]) {
        self.contendForKeys(under: [])
        self.workload.clients = 1
        self.phase = .seconds(1)
        self.formsUnderFaults = false
        self.skewsFromStart = false
        self.encrypts = false
        self.codesContent = true
        self.furtherDisks = 2
        self.drills = faults
    }
}
