import Logging
import NodeSettings
import Platform
import Runtime
import StorageNode

/// Keeps the ballast file, and logs changes of the free disk space.
struct DiskWatcher: Worker {
    let name = "watch-disk"
    let node: StorageNode
    let ballast: Ballast
    var log: DiskSpaceLog
    let logger: Logger

    mutating func step() async -> NextStep {
        // A disk that hangs must not block an event loop.
        await WorkerThreads.shared.run { [ballast] in
            ballast.makeRoom()
            ballast.restore()
        }
        if let space = await self.node.heartbeats.diskSpace() {
            self.log.next(freeBytes: space.freeBytes, sizeBytes: space.sizeBytes)?.write(to: self.logger)
        }
        return .after(.seconds(10))
    }
}

/// Finishes once the data directory is found to be an old copy, with which the node must not serve.
struct RetirementWatcher: Worker {
    let name = "watch-rollback"
    let node: StorageNode

    func step() -> NextStep { self.node.isRetired ? .never : .after(.milliseconds(250)) }
}
