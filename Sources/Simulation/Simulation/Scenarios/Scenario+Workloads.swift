import Runtime

/// Workloads that expose injected bugs, each with frequent faults of some kinds.
extension Scenario {
    /// Writes small bodies to a few keys.
    mutating func contendForKeys(under faults: [FaultPlan.Kind]) {
        self.nodes = 3
        self.faults = FaultPlan(kinds: faults, pauseMicroseconds: 100_000...400_000)
        self.workload.clients = 5
        self.workload.keys = 4
        self.workload.pauseMicroseconds = 150_000
        self.workload.chunkedPermille = 0
        self.workload.largeBodies = 0
        self.workload.weights = [(.put, 40), (.get, 25), (.delete, 15), (.list, 20)]
    }

    /// Creates and deletes a few keys repeatedly; tombstones are erased early.
    mutating func eraseKeys(under faults: [FaultPlan.Kind]) {
        self.contendForKeys(under: faults)
        self.erasesEarly = true
        self.faults = FaultPlan(kinds: faults, pauseMicroseconds: 60_000...200_000)
        self.workload.keys = 5
        self.workload.pauseMicroseconds = 400_000
        // The result of a condition shows that a change started from an erased value.
        self.workload.conditionPermille = 700
        self.workload.weights = [(.put, 30), (.get, 30), (.delete, 40)]
    }

    /// Isolates one replica after the other so that each misses changes of many keys, while tombstones are erased
    /// immediately.
    ///
    /// A key stays unchanged for longer than its erasure takes.
    mutating func eraseDuringIsolation() {
        self.contendForKeys(under: [.rollingIsolation])
        self.erasesEarly = true
        self.tombstoneAge = .milliseconds(60)
        self.registerTimeout = .milliseconds(60)
        self.faults.isolationMicroseconds = 250_000...600_000
        self.phase = .seconds(6)
        self.workload.clients = 4
        self.workload.keys = 20
        self.workload.pauseMicroseconds = 120_000
        self.workload.affinityPermille = 500
        self.workload.conditionPermille = 100
        self.workload.weights = [(.put, 25), (.get, 40), (.delete, 25), (.list, 3)]
    }

    /// Erases tombstones a few milliseconds after the deletion.
    mutating func eraseImmediately() {
        self.erasesEarly = true
        self.tombstoneAge = .milliseconds(5)
        self.collectionPause = .milliseconds(8)
    }

    /// Writes two keys concurrently under conditions, each client through its own coordinator.
    mutating func writeConditionally(under faults: [FaultPlan.Kind]) {
        self.contendForKeys(under: faults)
        self.forwardAfter = 1_000
        self.workload.clients = 8
        self.workload.keys = 2
        self.workload.idleKeys = 0
        self.workload.pauseMicroseconds = 40_000
        self.workload.conditionPermille = 900
        self.workload.absentPermille = 600
        self.workload.weights = [(.put, 60), (.get, 25), (.delete, 15)]
    }

    /// Runs conditional writes with clock skew and slow bodies, so promised ballots are used late.
    mutating func writeConditionallyWithSkew(under faults: [FaultPlan.Kind]) {
        self.writeConditionally(under: faults)
        self.skewsFromStart = true
        self.faults.skewMicroseconds = 100_000
        self.phase = .seconds(5)
        self.workload.clients = 10
        self.workload.keys = 4
        self.workload.pauseMicroseconds = 60_000
        self.workload.absentPermille = 950
        self.workload.bodyPauseMicroseconds = 150_000
        // Copies have no body: they write while puts wait for theirs.
        self.workload.weights = [(.put, 40), (.copy, 30), (.get, 5), (.delete, 25)]
        self.delay(at: .accept, 200, 5_000...80_000)
    }

    /// Puts with "if match" on a few keys: of two with the same condition, one must fail.
    mutating func compareAndSwap(under faults: [FaultPlan.Kind]) {
        self.contendForKeys(under: faults)
        self.phase = .seconds(5)
        // Faults only during injected delays.
        self.faults.pauseMicroseconds = 5_000_000...5_000_000
        self.forwardAfter = 1_000
        self.searchesOrphans = false
        self.erasesEarly = false
        self.formsUnderFaults = false
        self.workload.clients = 8
        self.workload.keys = 3
        self.workload.pauseMicroseconds = 40_000
        self.workload.conditionPermille = 900
        self.workload.absentPermille = 30
        self.workload.recentBodies = 1
        self.workload.keepInline()
        self.workload.bodyPauseMicroseconds = 20_000
        self.workload.weights = [(.put, 100), (.get, 5)]
    }

    /// Writes chunks to two keys while orphan searches run; unused manifests are deleted immediately.
    mutating func contendForManifests(under faults: [FaultPlan.Kind], copies: Int, deletes: Int) {
        self.copyChunks(under: faults)
        self.searchesOrphans = true
        self.nodes = 3
        self.workload.clients = 6
        self.workload.keys = 2
        self.workload.pauseMicroseconds = 80_000
        self.collectionPause = .milliseconds(30)
        self.releaseGrace = .zero
        self.workload.weights = [
            (.put, max(20, 90 - copies - deletes)), (.copy, copies), (.get, 10), (.delete, deletes),
        ]
    }

    /// Mostly multipart uploads to two keys; unused manifests are deleted immediately.
    mutating func uploadParts(under faults: [FaultPlan.Kind]) {
        self.contendForManifests(under: faults, copies: 5, deletes: 5)
        self.workload.weights = [(.put, 5), (.copy, 5), (.get, 5), (.delete, 5), (.upload, 80)]
    }

    /// Delays the creation of manifests, but not their chunks.
    mutating func delayCreation(at failpoint: Failpoint, _ permille: Int, _ microseconds: ClosedRange<Int>) {
        self.piggybacksManifests = false
        self.delay(at: failpoint, permille, microseconds)
    }

    /// Mostly copies of objects with chunks.
    mutating func copyChunks(under faults: [FaultPlan.Kind]) {
        self.faults = FaultPlan(kinds: faults, pauseMicroseconds: 100_000...500_000)
        self.workload.chunkedPermille = 1_000
        self.workload.conditionPermille = 0
        self.workload.largeBodies = 0
        self.workload.weights = [(.put, 20), (.copy, 60), (.get, 10), (.delete, 5)]
    }

    /// Adds a delay at a failpoint, in microseconds, for this many of 1,000 times.
    mutating func delay(
        at failpoint: Failpoint,
        _ permille: Int,
        _ microseconds: ClosedRange<Int>,
        crashPermille: Int = 0,
        faultPermille: Int = 0
    ) {
        self.injectedDelays[failpoint] = InjectedDelay(
            permille,
            microseconds,
            crashPermille: crashPermille,
            faultPermille: faultPermille
        )
    }
}
