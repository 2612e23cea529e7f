import Runtime
import SimulatedRuntime
import StoreModel

/// The features that seeds combine, since faults lie where two of them meet.
package enum Feature: String, Hashable, Sendable, CaseIterable {
    case codes, disks, zones, encryption, snapshots, locks, jobs, lifecycle
    case longTransfers = "long"
    case imports, events, replication, points, appends
}

extension Scenario {
    /// Runs per 1,000 that have each feature, whatever the others are.
    private static let featurePermille = 330

    private static let jobOperations: [JobDefinition.Operation] = [.import, .fork, .rollback, .copy, .move, .delete]

    /// The features of this run.
    package var features: [Feature] {
        Feature.allCases.filter { feature in
            switch feature {
            case .codes: self.codesContent
            case .disks: self.dataDisks > 0
            case .zones: self.zones != nil
            case .encryption: self.encrypts
            case .snapshots: self.hasSnapshots
            case .locks: self.hasLocks
            case .jobs: self.hasJobs
            case .imports: self.hasImports
            case .events: self.hasEvents
            case .replication: self.replicates
            case .points: self.hasPoints
            case .appends: self.hasAppends
            case .lifecycle: self.expiresObjects
            case .longTransfers: self.hasLongTransfers
            }
        }
    }

    /// Draws any subset of the features; those that need three nodes are left out of smaller runs.
    mutating func drawFeatures() {
        var random = SplitMix64(seed: self.seed ^ 0x6665_6174_7572_6573)
        let drawn = Feature.allCases.filter {
            ![.imports, .events, .replication, .points, .appends].contains($0)
                && random.chance(permille: Self.featurePermille)
        }
        for feature in drawn where self.nodes >= 3 || ![.codes, .zones, .longTransfers].contains(feature) {
            self.add(feature)
        }
        if random.chance(permille: 500) || self.hasLongTransfers { self.drawDrills() }
        // These come last, so that the seeds of earlier findings keep their other draws.
        if random.chance(permille: Self.featurePermille) { self.add(.imports) }
        self.movesLive = random.chance(permille: 500)
        if self.hasImports, self.movesLive, random.chance(permille: 300) {
            self.injectedDelays[.readThrough] = InjectedDelay(100, 100_000...900_000)
        }
        if random.chance(permille: Self.featurePermille) { self.add(.events) }
        if random.chance(permille: Self.featurePermille) { self.add(.replication) }
        if self.hasJobs || self.hasSnapshots || self.hasImports, random.chance(permille: 500) {
            self.frozenJobs = [random.pick(Self.jobOperations)]
        }
        // A second cluster doubles the cost of a run.
        if random.chance(permille: Self.featurePermille / 2) { self.add(.points) }
        if random.chance(permille: self.dataDisks > 0 ? 400 : 100) {
            self.addFault(.stalledDisks)
        }
        if random.chance(permille: 250), self.faults.has(.crashes) {
            self.addFault(.damagedIndexes)
        }
        if random.chance(permille: 300), self.faults.has(.crashes) { self.addFault(.cleanStops) }
        if random.chance(permille: 600), self.dataDisks > 0 { self.addFault(.drains) }
        if random.chance(permille: self.faults.has(.drains) ? 700 : 150) {
            self.injectedDelays[.batch] = InjectedDelay(200, 100...20_000, crashPermille: 300)
        }
        if random.chance(permille: Self.featurePermille) { self.add(.appends) }
        if random.chance(permille: Self.featurePermille) { self.abandonedWrites = 1 }
    }

    /// Adds a feature to any seed.
    package mutating func add(_ feature: Feature) {
        switch feature {
        case .codes: self.codeContent()
        case .disks: self.addDisks()
        case .zones:
            self.zones = 3
            self.nodes = self.seed.isMultiple(of: 3) ? 4 : 6
        case .encryption: self.encrypts = true
        case .snapshots: self.takeSnapshots()
        case .locks: self.lockVersions()
        case .jobs: self.hasJobs = true
        case .imports: self.hasImports = true
        case .events: self.hasEvents = true
        case .replication: self.replicates = true
        case .points: self.hasPoints = true
        case .appends: self.hasAppends = true
        case .lifecycle: self.expiresObjects = true
        case .longTransfers: self.hasLongTransfers = true
        }
    }

    /// Freezes the runner of each kind of job.
    package mutating func freezeRunners() { self.frozenJobs = Self.jobOperations }

    /// Has many clients give up their writes, with a deadline of changes that outlasts a freeze.
    package mutating func abandonWrites() {
        self.abandonedWrites = 12
        self.changeDeadline = .seconds(10)
    }

    /// Draws the faults of two drills; with data disks most are faults of those.
    package mutating func drawDrills() {
        var random = SplitMix64(seed: self.seed ^ 0x6472_696C_6C73_0000)
        self.drills = (0..<2).map { _ in
            let needsDisks = self.dataDisks > 0 && random.chance(permille: 750)
            return random.pick(DrillFault.allCases.filter { $0.needsDisks == needsDisks })
        }
    }
}
