import Runtime

extension Scenario {
    #if INJECTED_BUGS
    /// Exposes bugs of quorums, conditions, tombstones, listings and renames.
    ///
    /// - Returns: False for other bugs; so do all functions like this one.
    mutating func exposeRegisterBug(_ bug: InjectedBug) -> Bool {
        switch bug {
        case .registerQuorumOfOne: break
        case .readFromOneReplica, .changedRowCountsAsUnchanged, .minorityCountsAsChosen, .listingWithoutReadRepair:
            self.contendForKeys(under: [.loss, .lateness, .rollingIsolation])
        case .retryWithoutDeduplication, .refusalWithoutRecommit, .nonAtomicCondition:
            self.contendForKeys(under: [.loss, .lateness, .duplicates])
            self.workload.conditionPermille = 800
        case .eraseWithoutFloor: self.eraseKeys(under: [.lateness, .duplicates, .loss])
        case .eraseOnMajority: self.eraseDuringIsolation()
        case .absentIsTombstone:
            // One replica misses the object, another one alone has its deletion.
            self.writeConditionally(under: [.lateness])
            self.eraseImmediately()
            self.workload.conditionPermille = 0
            self.workload.weights = [(.put, 25), (.get, 50), (.delete, 25)]
            self.delay(at: .acceptToOne, 500, 5_000...150_000)
        case .eraseIgnoresPromise:
            // A coordinator with a fast clock is promised a ballot. The promise is erased, and one with a slow clock
            // writes below that ballot before it is used.
            self.writeConditionallyWithSkew(under: [.skew])
            self.eraseImmediately()
            self.delay(at: .erase, 900, 20_000...200_000)
        case .listingSkipsPartitions:
            // Nodes without rows of a key list while they reach no majority.
            self.contendForKeys(under: [.loss, .rollingIsolation])
            self.nodes = 5
            self.registerTimeout = .milliseconds(100)
            self.faults.lossPermille = 300...450
            self.workload.weights = [(.put, 40), (.delete, 20), (.list, 60)]
        case .bucketFenceNotStored:
            self.contendForKeys(under: [.lateness, .loss, .clogs])
            self.workload.keys = 2
            self.workload.weights = [(.put, 40), (.get, 10), (.delete, 30), (.list, 5), (.deleteBucket, 30)]
        case .renameWithoutFence, .renameWithoutSecondRead, .writeBeforeRenameFinishes:
            self.contendForManifests(under: [.lateness], copies: 0, deletes: 0)
            self.rename()
            self.workload.clients = 6
        default: return false
        }
        return true
    }

    /// Exposes bugs of durability, corruption and rolled-back disks.
    mutating func exposeDiskBug(_ bug: InjectedBug) -> Bool {
        switch bug {
        case .chunksBeforeSync: self.copyChunks(under: [.blackouts, .crashes])
        case .attachmentsNotReplayed, .redoLogLeftToScan:
            // Any sync of the engine covers the manifest: few clients, and late versions.
            self.copyChunks(under: [bug == .redoLogLeftToScan ? .damagedIndexes : .blackouts])
            self.faults.downMilliseconds = 20...60
            self.workload.clients = 1
            self.workload.weights = [(.put, 90), (.get, 10)]
            self.delay(at: .accept, 800, 100_000...400_000)
        case .rowsBeforeSync: self.contendForKeys(under: [.crashes, .blackouts, .lateness])
        case .promiseBeforeSync, .startForgetsPromises:
            // After a crash, one of two replicas has lost the higher of two promised ballots, and the third one never
            // received it: the lower ballot is used first, then the higher one.
            self.compareAndSwap(under: [.crashes])
            self.faults.downMilliseconds = 3...10
            self.delay(at: .accept, 800, 20_000...150_000, faultPermille: 300)
            self.delay(at: .prepareToOne, 250, 50_000...300_000)
        case .ballotsWithoutIncarnation:
            // Clocks reset and operations are interrupted: chunk names repeat.
            self.contendForManifests(under: [.crashes, .resettingClocks], copies: 0, deletes: 0)
            self.searchesOrphans = false
            self.erasesEarly = true
            self.tombstoneAge = .seconds(1_000)
            self.collectionPause = nil
            self.faults.pauseMicroseconds = 60_000...200_000
            self.faults.downMilliseconds = 5...30
            self.workload.keys = 3
            self.workload.clients = 4
            self.workload.idleKeys = 0
            self.workload.pauseMicroseconds = 120_000
            self.delayCreation(at: .creationBallot, 600, 10_000...100_000)
        case .repairBelowPromises:
            // A coordinator gets the second promise for a high ballot after the repair of the first one; another one,
            // with a slow clock, reaches only the repaired replica.
            self.compareAndSwap(under: [.skew, .bitFlips])
            self.faults.victimIsHub = true
            self.skewsFromStart = true
            self.faults.skewMicroseconds = 400_000
            self.registerTimeout = .milliseconds(40)
            self.collectionPause = .milliseconds(5)
            self.workload.clients = 14
            self.workload.keys = 4
            self.workload.bodyPauseMicroseconds = 5_000
            self.workload.weights = [(.put, 100), (.get, 50)]
            self.delay(at: .accept, 400, 5_000...150_000)
            self.delay(at: .prepareToOne, 400, 3_000...60_000, faultPermille: 400)
        case .corruptRowIsAbsent:
            self.contendForKeys(under: [.bitFlips, .lateness, .loss])
            self.faults = FaultPlan(kinds: self.faults.kinds, pauseMicroseconds: 5_000...20_000)
            self.erasesEarly = true
        case .missingDetachedListIsEmpty:
            // Segment lists are corrupted, and read before the scrubber finds them.
            self.contendForManifests(under: [.bitFlips, .lateness], copies: 60, deletes: 5)
            self.detachedListBytes = 1
            self.faults.pauseMicroseconds = 5_000...20_000
            self.workload.keys = 4
        case .rolledBackDiskAccepted:
            self.contendForKeys(under: [.lostDisks, .rollingIsolation, .loss])
        case .progressNotCompared: self.contendForKeys(under: [.lostDisks])
        case .rowsIgnoreReserve: self.contendForKeys(under: [.fullDisks])
        case .incarnationByNumber:
            // A machine with a rolled-back disk crashes before another node responds, and restarts.
            self.contendForKeys(under: [.lostDisks, .crashes, .loss])
            self.faults.downMilliseconds = 50...300
            self.faults.isolationMicroseconds = 50_000...400_000
        default: return false
        }
        return true
    }
    #endif
}
