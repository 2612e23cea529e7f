import ChunkStore
import Content
import PeerProtocol
import Placement
import Register
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import Synchronization
import Wire

extension FaultInjector {
    /// The machine whose disk faults affect: a single one, so that no chunk loses two replicas.
    var victim: Member { self.members[Int(self.simulator.seed % UInt64(self.members.count))] }

    /// Whether the machine gets no client requests and no injected delays.
    func isIdle(_ member: Member) -> Bool {
        self.plan.victimIsHub && member.name == self.victim.name
    }

    /// Cuts all links except those of the victim.
    func splitOthers() {
        let others = self.members.filter { $0.name != self.victim.name }
        for (source, target) in others.flatMap({ source in others.map { (source, $0) } })
        where source.name != target.name {
            self.network.cut(from: source.machine, to: target.machine)
        }
        self.log.record("only \(self.victim.name) can reach the other machines")
    }

    /// Flips a bit of a chunk that has another replica, or of a row that a majority of the others has.
    func flipBit(of victim: Member) {
        guard self.members.count > 1 else { return }
        if self.members.count > 2, self.draw({ $0.chance(permille: 500) }) {
            guard let family = victim.machine.engine.flipBit() else { return }
            self.log.record("flipped a bit of a row of \(victim.name), column family \(family)")
        } else if let file = victim.faultyDisk.flipBit() {
            self.log.record("flipped a bit of \(victim.name)/\(file)")
        }
    }

    /// Flips a bit of the row that a machine wrote last, if a majority of the others has it.
    func flipBitOfNewestRow(of victim: Member) {
        guard self.members.count > 2, victim.machine.engine.flipBitOfNewestRow() else { return }
        self.log.record("flipped a bit of the newest row of \(victim.name)")
    }

    /// Injects one fault of ``FaultPlan/Kind/failedDisks``, always into the same disk.
    func failDisk(of member: Member) {
        guard let disk = member.machine.dataDisks.first, let node = member.node else { return }
        // A crash would fail the requests in flight.
        switch self.draw({ $0.number(in: 0...(self.plan.has(.crashes) ? 9 : 2)) }) {
        case 0...2:
            disk.failNextSync()
            self.log.record("the next sync of a disk of \(member.name) will fail")
            self.simulator.after(.milliseconds(200)) {
                member.machine.environment.background.run { await self.checkLostChunks(of: member) }
            }
        case 3:
            self.log.record("a disk of \(member.name) is drained")
            member.machine.environment.background.run {
                try? await node.disks.store.drain("/disk1")
            }
        case 4...5:
            self.crash(member)
            guard !member.machine.isUp else { return }
            disk.wipe()
            self.log.record("a disk of \(member.name) was emptied")
        default:
            member.missDiskOnce()
            self.log.record("a disk of \(member.name) is missing at the next start")
            self.crash(member)
        }
    }

    /// Cancels the drains of a machine, and begins that of a random disk at once.
    func drainNextDisk(of member: Member) {
        let paths = member.machine.dataDisks.indices.map { "/disk\($0 + 1)" }
        guard member.coordinator != nil, let disks = member.node?.disks.store, !paths.isEmpty else { return }
        let path = self.draw { $0.pick(paths) }
        self.log.record("\(path) of \(member.name) is drained")
        member.machine.environment.background.run {
            for disk in disks.status where disk.state == .draining {
                try? await disks.add(disk.path)
            }
            try? await disks.drain(path)
            try? await disks.moveDrained()
            // The checks at the end expect the stripes to be spread over all disks.
            if disks.status.contains(where: { $0.path == path && $0.state == .draining }) {
                try? await disks.add(path)
            }
        }
    }

    /// Checks that moves and restarts alone have cost a node no chunk, which repair would hide.
    func checkOwnLosses(of member: Member) {
        guard self.plan.has(.drains) || self.plan.has(.cleanStops), !self.plan.damagesReplicas,
            member.coordinator != nil, let events = member.node?.condition.events,
            events.diskLoss > 0 || events.damage > 0
        else { return }
        let violation = Violation(.contentAtRisk, "\(member.name) has lost a chunk on intact disks")
        self.state.withLock { $0.violations.append(violation) }
    }

    func stallDisk(of member: Member) {
        guard !member.faultyDisk.isHanging else { return }
        let duration = self.draw { $0.pick([400, 2_500, 2_500, 9_000]) }
        member.faultyDisk.hang(for: .milliseconds(duration))
        self.log.record("a disk of \(member.name) hangs for \(duration) ms")
    }

    func damageIndex(of member: Member) {
        guard member.coordinator != nil else { return }
        self.crash(member)
        guard !member.machine.isUp, member.machine.engine.flipBitOfChunkIndex() else { return }
        self.log.record("flipped a bit of the chunk index of \(member.name)")
    }

    /// Checks that a node reports no chunk of a failed disk as present.
    private func checkLostChunks(of member: Member) async {
        guard let node = member.node else { return }
        let failed = node.disks.store.status.filter(\.isOutOfService).compactMap(\.number)
        for name in (try? await node.chunkNames(after: nil)) ?? [] {
            guard let disk = try? await node.disks.store.disk(of: name), failed.contains(disk) else { continue }
            let violation = Violation(.contentAtRisk, "\(member.name) counts \(name) on a failed disk")
            return self.state.withLock { $0.violations.append(violation) }
        }
    }

    /// Isolates one machine after the other until `end`, in virtual nanoseconds.
    func isolateInTurn(until end: UInt64) async {
        while self.simulator.nanoseconds < end {
            let member = self.draw { $0.pick(self.members) }
            self.isolate(member)
            self.log.record("\(member.name) is isolated")
            await self.sleep(microseconds: self.draw { $0.number(in: self.plan.isolationMicroseconds) })
            self.network.restoreLinks()
            self.log.record("\(member.name) is reachable again")
            await self.sleep(microseconds: self.draw { $0.number(in: 1_000...100_000) })
        }
    }

    func isolate(_ member: Member) {
        for other in self.members where other.name != member.name {
            self.network.cut(from: member.machine, to: other.machine)
            self.network.cut(from: other.machine, to: member.machine)
        }
    }

    /// Rolls a disk back to a snapshot, or empties it.
    ///
    /// The snapshot is that of the running node. Only the others can detect the old disk, so all of them must have seen
    /// something later: a restart, or a heartbeat (docs/protocol/registers.md). Only with three machines or more: the
    /// others must be a majority of any three replicas.
    func rollBackDisk(until end: UInt64) async {
        guard self.members.count > 2 else { return }
        let victim = self.victim
        let rows = victim.machine.engine.snapshot
        let files = victim.machine.disk.snapshot
        guard victim.node?.isRestartAcknowledged == true else { return }
        let crashCounts = victim.machine.crashes
        await self.sleep(microseconds: self.draw { $0.number(in: 1_000...500_000) })
        let isEmpty = self.draw { $0.chance(permille: 300) }
        let restarts = self.draw { $0.chance(permille: 500) }
        if restarts { self.crash(victim) }
        while self.simulator.nanoseconds < end, !self.state.withLock({ $0.isOver }) {
            await self.sleep(microseconds: 20_000)
            let hasRestarted =
                victim.machine.crashes > crashCounts && victim.coordinator != nil
                && victim.node?.isRestartAcknowledged == true
            guard restarts ? hasRestarted : self.allRemember(victim, after: rows.sequence),
                !self.state.withLock({ $0.isOver })
            else { continue }
            victim.retire()
            self.crash(victim)
            victim.machine.engine.wipe()
            victim.machine.disk.wipe()
            if !isEmpty {
                victim.machine.engine.restore(rows)
                victim.machine.disk.restore(files)
            }
            let action = isEmpty ? "emptied" : "rolled back"
            return self.log.record("the disk of \(victim.name) was \(action)")
        }
    }

    /// Whether all other nodes have stored a mark of a node that is later than a write of it.
    private func allRemember(_ member: Member, after sequence: UInt64) -> Bool {
        guard let id = member.id else { return false }
        return self.members.allSatisfy { other in
            other.name == member.name || other.node?.progress(of: id)?.sequence ?? 0 > sequence
        }
    }

    /// Fills a disk until `end`, in virtual nanoseconds, and records the versions that its node still accepts once it
    /// has had the time to notice.
    func fillDisk(of member: Member, until end: UInt64) async {
        member.machine.disk.adjust { $0.sizeBytes = 0 }
        member.faultyDisk.adjust { $0.sizeBytes = 0 }
        self.log.record("the disk of \(member.name) is full")
        // A paused node notices it later.
        guard !self.plan.has(.pauses) else { return }
        await self.waitForMeasurement(on: member, until: end)
        let before = member.storedRecords
        guard self.simulator.nanoseconds < end else { return }
        await self.simulator.sleep(nanoseconds: end - self.simulator.nanoseconds - 1)
        let added = member.storedRecords.reduce(0) { count, row in
            count + row.value.countOfNewVersions(since: before[row.key])
        }
        guard added > 0 else { return }
        self.state.withLock {
            $0.violations.append(Violation(.reserveUsed, "\(member.name) has stored \(added) versions on a full disk"))
        }
    }

    /// Waits until a node has had the time to measure its free space, but not beyond `end`, in virtual nanoseconds.
    ///
    /// A node measures once a second. The measurement waits for a disk that hangs, so the disk has to answer for that
    /// long.
    private func waitForMeasurement(on member: Member, until end: UInt64) async {
        guard self.plan.has(.stalledDisks) else { return await self.sleep(microseconds: 1_200_000) }
        var answeredSteps = 0
        while answeredSteps < 13, self.simulator.nanoseconds < end {
            await self.sleep(microseconds: 100_000)
            answeredSteps = member.faultyDisk.isHanging ? 0 : answeredSteps + 1
        }
    }
}

extension Member {
    /// The records of objects on its disk, by the keys of their rows.
    fileprivate var storedRecords: [[UInt8]: ObjectRecord] {
        var records: [[UInt8]: ObjectRecord] = [:]
        for (key, value) in self.machine.engine.rows(of: .rows) {
            guard case .object? = try? RegisterKey(row: key), let row = try? AcceptorRow(sealed: value, under: key)
            else { continue }
            records[key] = try? ObjectRecord(row.value)
        }
        return records
    }
}

extension ObjectRecord {
    /// Counts the objects that an earlier record lacks, except those from archive pages.
    ///
    /// The deletion that brings a version back may also remove the last page, so the archives of both records count.
    fileprivate func countOfNewVersions(since earlier: ObjectRecord?) -> Int {
        let known = Set(earlier?.liveHolders.map(\.id) ?? [])
        let archived = [earlier, self].compactMap { $0?.archive?.highestArchived }.max()
        return self.liveHolders.count { version in
            !version.isMarker && !known.contains(version.id) && archived.map { version.sequence > $0 } ?? true
        }
    }
}
