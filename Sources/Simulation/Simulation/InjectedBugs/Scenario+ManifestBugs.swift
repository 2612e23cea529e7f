import Runtime

extension Scenario {
    #if INJECTED_BUGS
    /// Exposes bugs of references, their release, garbage collection and repair.
    mutating func exposeReferenceBug(_ bug: InjectedBug) -> Bool {
        switch bug {
        case .copyWithoutReference: break
        case .chunkQuorumOfOne: self.copyChunks(under: [.loss, .crashes])
        case .relayAnswersForFollowers:
            // A coordinator that is no replica needs the copy of a follower for its quorum.
            self.copyChunks(under: [.loss, .crashes])
            self.relaysChunks = true
            self.nodes = 5
        case .earlyBallotIsEvidence:
            // A copy without a source leaves its ballot to the next change of the target.
            self.contendForManifests(under: [.lateness], copies: 40, deletes: 40)
        case .releaseIgnoresFence:
            // Matters where references still in use are released: to orphan searches, during copies with delayed
            // accepts.
            self.searchesOrphans = true
            self.copyChunks(under: [.lateness, .clogs])
        case .referenceAfterAccept, .orphanSearchWithoutFence:
            self.searchesOrphans = true
            self.copyChunks(under: [.lateness, .clogs, .loss])
        case .ceilingNotRaised, .orphanSearchLowFence:
            self.contendForManifests(under: [.lateness], copies: 50, deletes: 10)
            self.delay(at: .accept, 600, 20_000...400_000)
        case .fenceNotCommitted, .fenceOnOneReplica, .garbageFromOneReplica:
            // A deletion that only one replica has looks like evidence.
            self.contendForManifests(under: [.lateness], copies: 20, deletes: 40)
            self.delay(at: .acceptToOne, 600, 5_000...250_000)
        case .referenceToDeleted:
            self.contendForManifests(under: [.lateness], copies: 50, deletes: 30)
            self.delay(at: .reference, 500, 20_000...300_000)
        case .deletionInTwoSteps:
            self.contendForManifests(under: [.lateness], copies: 60, deletes: 25)
            self.delay(at: .release, 700, 10_000...250_000)
        case .orphanSearchIgnoresManifest:
            // A source is overwritten while a copy creates a child manifest of it. The copy starts again, and its
            // machine crashes before it has released the child. Enough keys that ballots do not run ahead of the clock:
            // otherwise all references look too young.
            self.contendForManifests(under: [.crashes], copies: 45, deletes: 5)
            self.faults.pauseMicroseconds = 2_000_000...3_000_000
            self.faults.downMilliseconds = 50...300
            self.versionReferences = 1
            self.orphanSearchPause = .milliseconds(30)
            self.workload.clients = 8
            self.workload.keys = 14
            self.workload.pauseMicroseconds = 100_000
            self.delay(at: .reference, 400, 200_000...600_000)
            self.delay(at: .discard, 1_000, 1_200_000...2_000_000, crashPermille: 1_000)
        case .borrowReleasedBeforeDeletion:
            self.contendForManifests(under: [.lateness], copies: 70, deletes: 20)
            self.versionReferences = 2
            self.delay(at: .release, 600, 10_000...200_000)
        case .absentOwnerIsDeleted:
            // An append references its lenders before it creates its manifest.
            self.contendForManifests(under: [.lateness], copies: 70, deletes: 10)
            self.workload.clients = 1
            self.hasAppends = true
            self.orphanSearchPause = .milliseconds(30)
            self.delayCreation(at: .creationBallot, 500, 20_000...300_000)
        case .overwriteWithoutGarbage:
            self.searchesOrphans = true
            self.copyChunks(under: [])
        case .noRepair:
            self.copyChunks(under: [.crashes, .bitFlips])
            self.nodes = 4
        case .handoffDroppedFirst:
            // Two replicas, one of them on a handoff node while a primary replica is unreachable.
            self.copyChunks(under: [.crashes, .isolation])
            self.searchesOrphans = true
            self.nodes = 5
            self.phase = .seconds(5)
            self.faults.downMilliseconds = 500...1_500
            self.workload.reducedPermille = 900
        default: return false
        }
        return true
    }

    /// Exposes bugs in the creation and deletion of manifests.
    mutating func exposeManifestBug(_ bug: InjectedBug) -> Bool {
        switch bug {
        case .creationOnMinority:
            // One replica has a creation; an orphan search prevents it on the two others before the creator's messages
            // reach them.
            self.contendForManifests(under: [.lateness], copies: 0, deletes: 0)
            self.registerTimeout = .milliseconds(200)
            self.orphanSearchPause = .milliseconds(30)
            self.workload.clients = 3
            self.workload.keys = 50
            self.workload.pauseMicroseconds = 300_000
            self.sparesInFlight = false
            self.delayCreation(at: .creationToOne, 600, 300_000...900_000)
        case .absentManifestIsDeleted, .preventionBelowCreation:
            self.contendForManifests(under: [.lateness], copies: 10, deletes: 5)
            self.delayCreation(at: .creationBallot, 600, 50_000...400_000)
        case .preventionWithoutPrepare:
            self.contendForManifests(under: [.lateness], copies: 10, deletes: 5)
            self.delayCreation(at: .creationBallot, 600, 10_000...200_000)
            self.delay(at: .preventCreation, 800, 20_000...300_000)
        case .deletionAtCreationBallot:
            // Long enough for an orphan search before the version is overwritten.
            self.contendForManifests(under: [.lateness], copies: 10, deletes: 5)
            self.workload.clients = 4
            self.workload.keys = 8
            self.workload.pauseMicroseconds = 300_000
            self.workload.reducedPermille = 200
            self.delayCreation(at: .creationToOne, 700, 50_000...500_000)
        case .preventionIgnoresMinority:
            self.contendForManifests(under: [.lateness], copies: 10, deletes: 5)
            self.delayCreation(at: .creationToOne, 800, 20_000...400_000)
            self.delay(at: .preventCreation, 900, 20_000...150_000)
        case .chunksDroppedBeforeDeletion:
            // One replica has a creation; an orphan search reaches the two others, and its proposed deletion comes
            // after the creator's second read. Enough keys that ballots do not run ahead of the clock: otherwise all
            // chunks look too young.
            self.contendForManifests(under: [.lateness], copies: 0, deletes: 0)
            self.orphanSearchPause = .milliseconds(30)
            self.workload.clients = 3
            self.workload.keys = 50
            self.workload.pauseMicroseconds = 300_000
            self.workload.reducedPermille = 900
            self.delayCreation(at: .creationToOne, 700, 100_000...400_000)
            self.delay(at: .preventCreation, 500, 300_000...800_000)
        case .creationAboveItsBallot, .creationRetryWithoutPrepare, .creationIgnoresFloor:
            // Between the chunks of a manifest and its creation, the creation is prevented and the tombstone erased.
            self.contendForManifests(under: [.lateness], copies: 10, deletes: 5)
            self.sparesInFlight = false
            self.erasesEarly = true
            self.tombstoneAge = .milliseconds(5)
            self.delayCreation(at: .creationBallot, 700, 300_000...900_000)
        default: return false
        }
        return true
    }

    /// Exposes bugs of multipart uploads.
    mutating func exposeUploadBug(_ bug: InjectedBug) -> Bool {
        switch bug {
        case .orphanSearchReleasesOpen:
            self.uploadParts(under: [.lateness])
            self.sparesInFlight = false
            self.delay(at: .accept, 500, 20_000...300_000)
        case .uploadBeforeManifest:
            self.uploadParts(under: [.lateness])
            self.sparesInFlight = false
            self.delayCreation(at: .creationBallot, 600, 300_000...1_500_000)
        case .sealAfterAbort:
            // A completion waits before it seals, until the upload is aborted and its manifest has a tombstone.
            self.uploadParts(under: [.lateness])
            self.workload.clients = 14
            self.workload.abortPercent = 20
            self.delay(at: .reference, 700, 500_000...1_500_000)
            self.delay(at: .accept, 300, 100_000...500_000)
        case .sealRemovesUploadReference:
            self.uploadParts(under: [.lateness])
            self.sparesInFlight = false
            self.delay(at: .accept, 500, 50_000...400_000)
        case .sealIgnoresFreedParts:
            // A part is replaced and freed while a completion that has read it waits to seal.
            self.uploadParts(under: [.lateness])
            self.workload.clients = 12
            self.releaseGrace = .zero
            self.collectionPause = .milliseconds(20)
            self.delay(at: .reference, 800, 300_000...1_200_000)
        case .completionIgnoresSealedParts:
            self.uploadParts(under: [.lateness])
            self.delay(at: .accept, 700, 50_000...400_000)
        case .partRowBeforeReference, .replacedPartDeletedEarly, .borrowReleasedWhileOpen:
            self.searchesOrphans = true
            self.copyChunks(under: [.lateness, .clogs, .loss])
            self.workload.clients = 5
            self.workload.keys = 2
            self.workload.weights = [(.put, 12), (.copy, 5), (.get, 5), (.delete, 12), (.upload, 80)]
        default: return false
        }
        return true
    }
    #endif
}
