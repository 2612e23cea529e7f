import Runtime
import StoreModel

extension Scenario {
    #if INJECTED_BUGS
    /// Exposes bugs of layout changes and of the migration of rows and chunks.
    mutating func exposeLayoutBug(_ bug: InjectedBug) -> Bool {
        switch bug {
        case .noRowMigration, .jointQuorumOfNewSet:
            // Reads come before the migration.
            self.migrateRows(keys: 12, puts: 50)
            self.delay(at: .acceptToOne, 300, 50_000...400_000)
            self.delay(at: .migration, 800, 50_000...250_000)
        case .fenceIgnored:
            // A leaving node learns of it late and continues to serve clients.
            self.migrateRows(keys: 8, puts: 50)
            self.layoutChanges?.usesRemainingNodes = true
            self.layoutChanges?.scrapPermille = 0
            self.delay(at: .acceptToOne, 150, 50_000...300_000)
            self.delay(at: .leave, 900, 600_000...1_400_000)
        case .migrationBeforeSwitch:
            // Many keys: a read under the joint layout would repair the row.
            self.migrateRows(keys: 60, puts: 30)
            self.layoutChanges?.usesRemainingNodes = true
            self.delay(at: .acceptToOne, 200, 50_000...300_000)
            self.delay(at: .install, 900, 100_000...250_000)
        case .migrationIgnoresPromises:
            // A value that one replica alone has is migrated. Another replica had promised a higher ballot to a
            // conditional change, which has not seen that value and is delayed.
            self.migrateRows(keys: 24, puts: 80)
            self.forwardAfter = 1_000
            self.workload.clients = 24
            self.workload.conditionPermille = 800
            self.workload.absentPermille = 100
            self.delay(at: .acceptToOne, 600, 150_000...500_000)
            self.delay(at: .accept, 500, 100_000...300_000)
            self.delay(at: .migration, 900, 100_000...400_000)
        case .noContentMigration:
            // Machines that have left are scrapped with their chunks.
            self.migrateChunks(under: [])
            self.workload.keys = 8
        case .creationNotRepeated: self.growWithoutFaults()
        case .contentNotReplicated:
            // Uploads pause after their first chunk, while all its nodes are replaced. The coordinator, which is none
            // of them, remains. With many keys, a lost object is rarely overwritten before it is checked.
            self.migrateChunks(under: [])
            self.nodes = 5
            self.layoutChanges?.kinds = [.swap]
            self.workload.keys = 200
            self.workload.clients = 10
            self.workload.chunkedPermille = 0
            self.workload.bodyPauseMicroseconds = 800_000
            self.workload.bodyBytesBeforePauses = Limit.chunkBytes
            self.workload.largeBodies = 40
        default: return false
        }
        return true
    }

    /// Exposes bugs of forwarded and combined changes.
    mutating func exposeForwardingBug(_ bug: InjectedBug) -> Bool {
        switch bug {
        case .forwardWithoutDeduplication:
            self.nodes = 3
            self.forwardAfter = 0
            self.copyChunks(under: [.duplicates, .lateness])
            self.workload.chunkedPermille = 0
            self.workload.weights = [(.put, 40), (.get, 40), (.delete, 10)]
        case .combinedCeilingNotRaised:
            // A reference with a low ceiling matters to orphan searches. Ballots run ahead of the clock where chunks
            // are overwritten.
            self.contendForManifests(under: [.lateness], copies: 40, deletes: 10)
            self.forwardAfter = 0
            self.sparesInFlight = false
            self.orphanSearchPause = .milliseconds(30)
            self.workload.clients = 8
            self.workload.pauseMicroseconds = 40_000
            self.delay(at: .accept, 500, 20_000...400_000)
        default: return false
        }
        return true
    }
    #endif

    /// Small bodies written and read while replicas are replaced one after the other; some replicas receive accepts
    /// late.
    private mutating func migrateRows(keys: Int, puts: Int) {
        self.nodes = 3
        self.searchesOrphans = false
        self.erasesEarly = false
        self.formsUnderFaults = false
        self.checksCleanup = false
        self.faults = FaultPlan(kinds: [.rollingIsolation], pauseMicroseconds: 60_000...300_000)
        self.faults.isolationMicroseconds = 100_000...400_000
        self.registerTimeout = .milliseconds(60)
        self.layoutChanges = LayoutChanges(kinds: [.swap], pauseMicroseconds: 20_000...80_000)
        self.phase = .milliseconds(1_500)
        self.workload.clients = 12
        self.workload.keys = keys
        self.workload.pauseMicroseconds = 20_000
        self.workload.conditionPermille = 200
        self.workload.keepInline()
        self.workload.weights = [(.put, puts), (.get, 100 - puts)]
    }

    /// Healthy nodes get new members while clients write chunks: no request may fail.
    package mutating func growWithoutFaults() {
        self.migrateChunks(under: [])
        self.faults = .none
        self.skewsFromStart = false
        self.injectedDelays = [:]
        self.layoutChanges?.kinds = [.add]
        self.checksCleanup = false
        self.expectsNoFailure = true
        self.phase = .seconds(1)
        self.workload.keys = 40
        self.workload.pauseMicroseconds = 10_000
        self.workload.copyTimeoutPermille = 0
        self.workload.weights = [(.put, 60), (.copy, 20), (.get, 10), (.list, 3), (.delete, 5)]
    }

    /// Chunks written while machines join, leave and are scrapped.
    private mutating func migrateChunks(under faults: [FaultPlan.Kind]) {
        self.copyChunks(under: faults)
        self.nodes = 3
        self.searchesOrphans = false
        // A manifest created before a slow body must not be below the floor at its end.
        self.erasesEarly = false
        self.formsUnderFaults = false
        self.layoutChanges = LayoutChanges(kinds: [.swap, .replace], pauseMicroseconds: 20_000...100_000)
        self.layoutChanges?.scrapPermille = 1_000
        self.workload.clients = 5
        self.workload.pauseMicroseconds = 100_000
        self.workload.weights = [(.put, 60), (.get, 30), (.delete, 5)]
    }
}
