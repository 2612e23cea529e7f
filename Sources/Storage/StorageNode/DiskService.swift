package import ChunkStore
import Logging
import MetadataStore
import PeerProtocol
import Placement
package import Runtime
import StoreModel
import Synchronization

extension StorageNode {
    package var disks: DiskService { DiskService(node: self) }
}

/// The data disks of a node: what operators do with them, and the jobs that watch them.
///
/// Source: docs/operate/disks.md.
package struct DiskService: Sendable {
    fileprivate let node: StorageNode

    /// The disks as the chunk store has them.
    package var store: NodeDisks { self.node.chunks.disks }

    /// Adds the disk at a location, unless an older release may still open this node.
    ///
    /// That release would serve without the disk. A node that is no member yet has a new directory, which it refuses.
    package func add(_ path: String, isAutomatic: Bool = false) async throws(DiskRefusal) {
        let isMember = self.node.layouts.layout?.members.contains(self.node.id) ?? false
        guard !isMember || self.node.clusterFormat >= .second else {
            throw DiskRefusal("a member is down or runs an older release: upgrade all, and retry")
        }
        try await self.store.add(path, isAutomatic: isAutomatic)
    }

    /// Gives up a disk that has failed or is drained; no later start adds it automatically.
    package func forget(_ path: String) async throws(DiskRefusal) {
        try await self.store.forget(path, keepsMark: self.node.settings.addsDisks)
    }

    /// Adds each location that has no disk in service and is empty.
    func addEmpty(_ locations: [DiskLocation]) async {
        for location in locations {
            do throws(DiskRefusal) { try await self.add(location.path, isAutomatic: true) } catch {
                self.node.logger.warning("disk not added", metadata: ["reason": "\(error.text)"])
            }
        }
    }

    /// Logs each directory that is not in use.
    func logUnused() {
        for disk in self.store.status {
            let metadata: Logger.Metadata = ["disk.path": "\(disk.path)"]
            switch disk.state {
            case .inService, .draining:
                guard let bytes = disk.unscannedBytes else { break }
                self.node.logger.warning(
                    "disk is scanned in the background: until then some of its chunks are unknown",
                    metadata: metadata.merging(["bytes": "\(bytes)"]) { first, _ in first }
                )
            case .outOfService(let reason):
                self.node.logger.error(
                    "disk missing, since \(reason): its chunks are repaired onto the other disks",
                    metadata: metadata
                )
            case .unused(let reason):
                self.node.logger.warning("disk not used, since \(reason): see triolet disk add", metadata: metadata)
            }
        }
    }

    /// The scan of each disk that needs one, the freeing of space, and the jobs for data disks.
    package var workers: [any Worker] {
        var workers: [any Worker] = (self.store.unscanned + self.store.absent).map {
            DiskScanWorker(disk: $0, disks: self.store)
        }
        workers.append(PeriodicWorker("free-space", every: .seconds(1)) { try await self.store.freeSpace() })
        guard self.store.areConfigured else { return workers }
        return workers + [
            PeriodicWorker("check-disks", every: .seconds(5)) { self.store.check() },
            PeriodicWorker("join-disks", every: .seconds(2)) { try await self.store.joinLate() },
            PeriodicWorker("drain-disks", every: .seconds(1)) {
                try await self.store.moveDrained()
            },
            PeriodicWorker("spread-stripes", every: .seconds(1)) {
                guard self.node.layouts.layout?.record.codes.isEmpty == false else { return }
                try await self.store.spreadStripes()
            },
            PeriodicWorker("purge-disks", every: .milliseconds(500)) {
                let failed = self.store.failed
                guard !failed.isEmpty else { return }
                try await self.store.purge(failed)
            },
        ]
    }
}

/// Scans one disk; each has a worker of its own, so that a slow disk holds back no other.
private struct DiskScanWorker: Worker {
    let disk: UInt8
    let disks: NodeDisks

    var name: String { "scan-disk-\(self.disk)" }
    /// The start of the node has the disk and the cores first.
    var firstPause: Duration { .milliseconds(500) }

    func step() async throws -> NextStep {
        guard !self.disks.absent.contains(self.disk) else { return .after(.seconds(1)) }
        return try await self.disks.scan(self.disk) ? .after(.zero) : .never
    }
}
