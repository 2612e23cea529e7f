import Logging
import Runtime
package import StoreModel
import Synchronization

extension ChunkStore {
    package var disks: NodeDisks { NodeDisks(store: self) }
}

/// What operators and background jobs do with the disks of a chunk store.
///
///     unused ── add ──► in service ── drain ──► draining ── forget ──► unused
///                         │    ▲
///                 failure ▼    │ start, or a late mount
///                     out of service ── forget ──► unused
///
/// Source: docs/operate/disks.md.
package struct NodeDisks: Sendable {
    /// Index rows that are read, and deleted, in one batch.
    private static let pageRows = 512
    /// Index rows that one call of ``spreadStripes()`` checks.
    private static let searchRows = 2_048
    /// A call of ``moveDrained()`` begins no volume after this time, so a later drain joins soon.
    private static let drainTime = Duration.seconds(60)
    /// A probe waits for 3 s at most, which is longer than a disk takes to count as stalled.
    private static let probePause = Duration.milliseconds(10)
    private static let probePolls = 300
    /// The least time between the beginnings of two probes, which need no token.
    private static let probeInterval = Duration.milliseconds(200)

    fileprivate let store: ChunkStore

    private var all: DiskSet { self.store.diskSet }

    /// Whether the settings name data disks, or the node has had some.
    package var areConfigured: Bool { !self.all.further.locations.isEmpty || self.all.hasFurther }

    /// The disks that the settings name, with that of the data directory.
    package var configuredCount: Int { 1 + self.all.further.locations.count }

    /// Whether a volume may serve as a redo log (rule E33).
    package var takeAttachments: Bool { self.all.takesAttachments }

    /// Disk 0, then the data disks by number, then the unused locations.
    package var status: [DiskStatus] {
        let (rows, unused) = self.all.state.withLock { ($0.rows, $0.unused) }
        let known = rows.filter { $0.key > 0 && $0.value.state != .forgotten }.sorted {
            $0.key < $1.key
        }
        let added = known.map { number, row in
            // A disk that has failed in this process has an older reason than its return.
            (unused[row.path] == DiskSet.returnReason ? nil : self.all[number]).map(self.status(of:))
                ?? DiskStatus(
                    number: number,
                    path: row.path,
                    state: .outOfService(reason: unused[row.path] ?? "it was not found in node.disks")
                )
        }
        let others = self.all.further.locations.map(\.path).filter { path in
            !added.contains { $0.path == path }
        }
        return [self.status(of: self.all.first)] + added
            + others.map {
                DiskStatus(path: $0, state: .unused(reason: unused[$0] ?? "it was forgotten"))
            }
    }

    private func status(of disk: VolumeDisk) -> DiskStatus {
        let twin = self.all.inService.dropFirst().first {
            $0.number < disk.number && $0.device != nil && $0.device == disk.device
        }
        let (latency, running) = disk.monitor.latency
        let speed: DiskStatus.Speed = disk.isStalled ? .stalled : latency.isSlow ? .slow : .normal
        let unscannedBytes = self.unscannedBytes(of: disk)
        return disk.state.withLock { state in
            var status = DiskStatus(
                number: disk.number,
                path: disk.path,
                state: state.isDraining ? .draining : .inService
            )
            if let reason = state.failure {
                status.state = .outOfService(reason: reason)
                return status
            }
            status.sizeBytes = state.space.sizeBytes
            status.freeBytes = state.space.freeBytes
            status.chunks = state.chunks
            status.chunkBytes = state.recordBytes
            status.drainedBytes = state.drainedBytes
            status.sharesFileSystemWith = twin?.path
            status.speed = speed
            status.meanLatency = speed == .stalled ? max(latency.mean, running) : latency.mean
            status.longestLatency = max(latency.longest, running)
            status.unscannedBytes = unscannedBytes
            return status
        }
    }

    private func unscannedBytes(of disk: VolumeDisk) -> UInt64? {
        let numbers = disk.state.withLock { $0.unscanned }
        guard !numbers.isEmpty else { return nil }
        let volumes = self.store.state.withLock { state in
            numbers.compactMap { state.volumes[$0] }
        }
        return volumes.reduce(0) { $0 + $1.end - min($1.end, $1.scanPosition ?? .max) }
    }

    /// Whether a disk in service has not answered for 2 s or more.
    package var isAnyStalled: Bool { self.all.inService.contains(where: \.isStalled) }

    /// Whether the node has data disks, and none of them takes new chunks.
    package var takeNoChunks: Bool {
        self.all.hasFurther && !self.all.accepting.contains { $0.roomBytes > 0 }
    }

    /// Whether a chunk lies on a disk that is slow, or has not answered for `delay`.
    ///
    /// It reads the index only if there is such a disk.
    package func isSlow(_ chunk: ChunkName, beyond delay: Duration) async -> Bool {
        guard self.areConfigured else {
            let (ended, running) = self.all.first.monitor.latency
            return running >= delay || ended.isSlow && chunk.coded == nil
        }
        let disks = self.all.inService
        // If all disks are slow they are overloaded, and a degraded read would add to that.
        var isOverloaded: Bool { disks.dropFirst().allSatisfy(\.isSlow) }
        let slow = disks.filter { disk in
            let (ended, running) = disk.monitor.latency
            return running >= delay || ended.isSlow && (chunk.coded == nil || !isOverloaded)
        }.map(\.number)
        guard !slow.isEmpty else { return false }
        // The index lies on disk 0, and so is no faster.
        guard !slow.contains(0) else { return true }
        // The read meets the same error, and reports it.
        return (try? await self.disk(of: chunk)).map(slow.contains) ?? false
    }

    /// The number of the disk that has a chunk; nil if the node lacks it.
    package func disk(of chunk: ChunkName) async throws(ChunkStoreError) -> UInt8? {
        try await self.store.row(chunk)?.disk
    }

    // MARK: - Operators

    /// Marks an empty location as a disk of this node, which gets new chunks from now on.
    ///
    /// If a disk is in service there, only its drain is cancelled. A disk that was forgotten there becomes one of the
    /// node again, and joins like a late one. An addition that `isAutomatic` does neither, since it must not
    /// undo what an operator has decided.
    package func add(_ path: String, isAutomatic: Bool = false) async throws(DiskRefusal) {
        let locations = self.all.further.locations
        guard let location = locations.first(where: { $0.path == path }) else {
            let valid = locations.isEmpty ? "none" : locations.map(\.path).joined(separator: ", ")
            throw DiskRefusal("\(path) is not in node.disks (valid: \(valid)): put it there and restart the node")
        }
        try await self.change(path) {
            if let disk = self.all.inService.first(where: { $0.path == path }) {
                if disk.isDraining, !isAutomatic { try await self.setDraining(false, of: disk) }
                return
            }
            if isAutomatic, self.all.hasFailed(at: path) {
                throw DiskRefusal("\(path) has failed")
            }
            let last = self.all.state.withLock { $0.rows.keys.max() ?? 0 }
            guard last < .max else { throw DiskRefusal("this node has had 255 disks: replace it") }
            let directory = try await MonitoredDisk(
                location,
                isNew: true,
                environment: self.store.environment,
                logger: self.store.logger
            )
            if try await self.takeBack(directory, at: path, isAutomatic: isAutomatic) { return }
            try await self.checkIsEmpty(directory, at: path)
            let mark = DiskMark(
                node: self.all.further.node,
                number: last + 1,
                nonce: self.store.environment.random.next()
            )
            // A crash in between leaves a mark without a row, which the next attempt replaces.
            try await mark.write(to: directory)
            let row = DiskRow(nonce: mark.nonce, path: path)
            try await self.all.store(row, as: mark.number)
            await self.all.attach(self.all.disk(in: directory, as: mark.number, row))
            self.store.logger.info("disk added", metadata: ["disk.path": "\(path)"])
        }
    }

    /// Undoes the forgetting of a disk that still has volumes; returns false for any other.
    private func takeBack(_ directory: any Disk, at path: String, isAutomatic: Bool) async throws -> Bool {
        guard let mark = try await DiskMark(in: directory), mark.node == self.all.further.node,
            var row = self.all.forgottenRow(of: mark)
        else { return false }
        guard !isAutomatic else {
            throw DiskRefusal("\(path) was forgotten; triolet disk add takes it back")
        }
        guard try await Self.hasVolumes(directory) else { return false }
        row.state = .active
        row.path = path
        try await self.all.store(row, as: mark.number)
        let reason = self.all[mark.number] == nil ? "it has returned, and joins in a moment" : DiskSet.returnReason
        self.all.state.withLock { $0.unused[path] = reason }
        self.store.logger.info("disk taken back", metadata: ["disk.path": "\(path)"])
        return true
    }

    private static func hasVolumes(_ directory: any Disk) async throws -> Bool {
        try await directory.list().contains { VolumeHeader.number(ofFile: $0) != nil }
    }

    private func checkIsEmpty(_ directory: any Disk, at path: String) async throws {
        let caution =
            "its files may be the only copy of some content: delete them only once"
            + " triolet repair lost lists nothing"
        if let mark = try await DiskMark(in: directory) {
            guard mark.node == self.all.further.node else {
                throw DiskRefusal("\(path) belongs to node \(mark.node.short), and \(caution)")
            }
            guard self.all.row(of: mark) == nil else {
                throw DiskRefusal("\(path) is disk \(mark.number) of this node: restart the node to use it again")
            }
        }
        guard try await !Self.hasVolumes(directory) else {
            throw DiskRefusal("\(path) has volumes, and \(caution)")
        }
        guard try await directory.list().allSatisfy({ $0 == DiskLocation.markName }) else {
            throw DiskRefusal("\(path) is not empty: choose another directory")
        }
    }

    /// Stops new chunks on a disk, durably; ``moveDrained()`` then moves its chunks to the others.
    package func drain(_ path: String) async throws(DiskRefusal) {
        try await self.change(path) {
            guard let disk = self.all.inService.first(where: { $0.path == path }) else {
                throw self.unknown(path, valid: self.all.inService.map(\.path))
            }
            guard self.all.accepting.contains(where: { $0 !== disk }) else {
                throw DiskRefusal("no other disk could take the chunks of \(path): add one first")
            }
            try await self.setDraining(true, of: disk)
        }
    }

    private func setDraining(_ isDraining: Bool, of disk: VolumeDisk) async throws {
        var row = self.all.state.withLock { $0.rows[disk.number] } ?? DiskRow(nonce: 0, path: disk.path)
        row.state = isDraining ? .draining : .active
        try await self.all.store(row, as: disk.number)
        disk.state.withLock { state in
            state.isDraining = isDraining
            if !isDraining { state.drainedBytes = 0 }
        }
    }

    /// Gives up a disk for good that is out of service, or has been drained.
    ///
    /// A drained disk that `keepsMark` is not taken for a new one by an automatic addition.
    package func forget(_ path: String, keepsMark: Bool = false) async throws(DiskRefusal) {
        try await self.change(path) {
            let added = self.status.filter { $0.number ?? 0 > 0 }
            // A replacement may have the path of a lost disk.
            let named = added.filter { $0.path == path || $0.number == UInt8(path) }
            guard let status = named.first(where: \.isOutOfService) ?? named.first, let number = status.number,
                var row = self.all.state.withLock({ $0.rows[number] })
            else { throw self.unknown(path, valid: added.map(\.path)) }
            let disk = self.all[number].flatMap { $0.isInService ? $0 : nil }
            let hasVolumes = disk.map { !self.store.volumes(on: $0).isEmpty } ?? false
            guard status.unscannedBytes == nil else {
                throw DiskRefusal("\(path) is still being scanned: its chunks are unknown until then")
            }
            let left = status.chunks > 0 ? "\(status.chunks) chunks" : "empty volumes to remove"
            guard disk == nil || status.state == .draining && !hasVolumes else {
                throw DiskRefusal(
                    status.state == .draining
                        ? "\(path) still has \(left): wait until it is drained"
                        : "\(path) is in service: run triolet disk drain first"
                )
            }
            row.state = .forgotten
            try await self.all.store(row, as: number)
            // Disk 0 gets new chunks again after the last data disk.
            if !self.all.hasFurther { self.all.first.state.withLock { $0.isDraining = false } }
            guard let disk else { return }
            self.all.state.withLock { $0.disks[number] = nil }
            guard !keepsMark else { return }
            try await disk.run { disk throws(DiskError) in
                try await disk.remove(DiskLocation.markName)
            }
        }
    }

    private func unknown(_ path: String, valid: [String]) -> DiskRefusal {
        let names = valid.isEmpty ? "none" : valid.joined(separator: ", ")
        return DiskRefusal("no such disk: \(path) (valid: \(names))")
    }

    private func change(_ path: String, _ body: () async throws -> Void) async throws(DiskRefusal) {
        do { try await self.all.changing.run(body) } catch let refusal as DiskRefusal {
            throw refusal
        } catch {
            throw DiskRefusal("cannot use \(path): \((error as? DiskError)?.text ?? "\(error)")")
        }
    }

    // MARK: - Background work

    /// Starts a check of each data disk.
    package func check() {
        for disk in self.all.inService.dropFirst() {
            disk.startCheck {
                await disk.check()
                await self.store.checkFiles(of: disk)
            }
        }
    }

    /// Has all disks sync, and waits until each has done so, has failed, or is stalled.
    ///
    /// A disk that hangs shows it only when it is used. The engine stands for disk 0.
    package func probe() async {
        let time = self.store.environment.time
        let now = time.now
        // All calls that come too early share the next probe.
        let start = self.all.state.withLock { state in
            let next = state.lastProbe.map { $0 > now ? $0 : $0.advanced(by: Self.probeInterval) }
            let start = max(now, next ?? now)
            state.lastProbe = start
            return start
        }
        if start > now { await time.sleep(for: start.elapsed(since: now)) }
        let first = self.all.first
        first.startCheck {
            // The next request meets the error of a failed engine, and reports it.
            try? await first.monitor.run { [index = self.store.index] in
                try? await index.commit(RowBatch(), durable: true)
            }
            await self.store.checkFiles(of: first)
        }
        self.check()
        for _ in 0..<Self.probePolls {
            await time.sleep(for: Self.probePause)
            let isPending = self.all.inService.contains { disk in
                disk.state.withLock { $0.isChecking } && !disk.isStalled
            }
            guard isPending else { return }
        }
    }

    /// The disks that have volumes which are not scanned yet.
    package var unscanned: [UInt8] { self.store.scannedDisks.withLock { $0 }.filter(\.isScanning).map(\.number) }

    /// The disks that this node has had, and has not found since its start; they may still join.
    package var absent: [UInt8] {
        self.all.state.withLock { state in state.rows.keys.filter { $0 > 0 && state.disks[$0] == nil }.sorted() }
    }

    /// Puts the disks into service that have appeared since the start; they are unscanned.
    package func joinLate() async throws(ChunkStoreError) { try await self.store.joinLateDisks() }

    /// Reads a part of a disk's unscanned volumes into the index; one call for a disk at a time.
    ///
    /// - Returns: whether the disk has more to scan.
    /// - Throws: an error of the engine or of disk 0; the next call goes on at the same place.
    package func scan(_ number: UInt8) async throws(ChunkStoreError) -> Bool {
        guard let disk = self.all[number] else { return false }
        return try await BackgroundScan(store: self.store, disk: disk).step()
    }

    /// Frees the space that drops have left to this call, because its disk was slow or busy.
    package func freeSpace() async throws(ChunkStoreError) {
        while try await self.store.freeBacklog(), !Task.isCancelled {}
    }

    /// Moves chunks of all draining disks to the others, as far as these have room.
    package func moveDrained() async throws(ChunkStoreError) {
        let draining = self.all.inService.filter { $0.isDraining && !$0.isStalled }
        guard !draining.isEmpty, self.all.hasFurther else { return }
        for disk in draining { await disk.sealActiveVolume() }
        _ = try await self.store.compactSparseVolumes(within: Self.drainTime)
        try await self.store.freeSpace()
    }

    /// Continues the search for chunks of one stripe that share a disk, and moves them apart.
    ///
    /// A search begins when a disk has gained room: at a start, when it is added, and when it is no longer full or
    /// slow. Calls must not overlap.
    package func spreadStripes() async throws(ChunkStoreError) {
        let roomy = Set(self.all.accepting.filter { $0.roomBytes > 0 && !$0.isSlow }.map(\.number))
        let position = self.all.state.withLock { state in
            state.roomy.formIntersection(roomy)
            if state.searchPosition == nil, state.roomy != roomy {
                state.roomy = roomy
                state.searchPosition = []
            }
            return state.searchPosition
        }
        guard let position else { return }
        let page = try await self.store.index.page(from: position, to: nil, limit: Self.searchRows)
        for (name, _) in page.rows where !Task.isCancelled { try await self.spread(name) }
        self.all.state.withLock { $0.searchPosition = page.last.map { $0 + [0] } }
    }

    /// Moves a coded chunk to another disk if it shares its own with a chunk of its stripe.
    ///
    /// That happens while a node has handoff copies, or too few disks with room (rule E29).
    func spread(_ name: ChunkName) async throws(ChunkStoreError) {
        guard name.coded != nil, self.all.hasFurther, let row = try await self.store.row(name),
            self.all[row.disk]?.isStalled == false, try await self.all.isCrowded(name, on: row.disk)
        else { return }
        do throws(ChunkStoreError) { try await self.store.move(name, from: row) } catch {
            guard error == .full || error == .busy else { throw error }
        }
    }

    /// The disks that have failed since the last ``purge(_:)``.
    package var failed: [UInt8] {
        self.all.state.withLock { state in
            state.disks.filter { !$1.isInService && !state.purged.contains($0) }.keys.sorted()
        }
    }

    /// Closes the volumes of failed disks, and deletes their rows (rule E30).
    ///
    /// - Complexity: reads the whole index.
    package func purge(_ disks: [UInt8]) async throws(ChunkStoreError) {
        let volumes = self.store.state.withLock { state in
            state.volumes.values.filter { disks.contains($0.disk.number) }.sorted {
                $0.number < $1.number
            }
        }
        // Without checkpoints a disk that returns is read from the beginning.
        var batch = RowBatch()
        self.all.losses.writeDiskLoss(into: &batch)
        for volume in volumes { batch.delete(.node, ChunkKey.volume(volume.number)) }
        // A scan stores its position under the same lock, while its disk is in service.
        try await self.store.dropping.run { [batch] () async throws(ChunkStoreError) in
            try await self.store.index.commit(batch, durable: true)
        }
        for volume in volumes {
            self.store.state.withLock { $0.remove(volume) }?.users.leave()
        }
        var start: [UInt8]? = []
        while let from = start {
            let page = try await self.store.index.page(from: from, to: nil, limit: Self.pageRows)
            try await self.deleteRows(of: page.rows.filter { self.all.isLost($0.row) }.map(\.name))
            start = page.last.map { $0 + [0] }
        }
        await self.all.losses.forgetDamage { disks.contains(VolumeDisk.number(ofVolume: $0)) }
        self.all.state.withLock { $0.purged.formUnion(disks) }
    }

    /// Deletes the index rows of lost chunks, unless repair has written them again meanwhile.
    private func deleteRows(of names: [ChunkName]) async throws(ChunkStoreError) {
        guard !names.isEmpty else { return }
        for name in names { await self.store.beginWriting(name) }
        defer { for name in names { self.store.endWriting(name) } }
        var batch = RowBatch()
        for name in names where try await self.store.row(name) == nil {
            batch.delete(.chunks, name.encoded)
        }
        try await self.store.index.commit(batch, durable: false)
    }
}
