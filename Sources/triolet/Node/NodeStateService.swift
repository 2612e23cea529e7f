import Logging
import Platform
import ServiceLifecycle
import StorageNode

/// Keeps the ballast file, and logs changes of the free disk space and the start of the shutdown.
struct NodeStateService: Service {
    private static let interval = Duration.seconds(10)

    let node: StorageNode
    let ballast: Ballast
    let reserveBytes: UInt64
    let logger: Logger

    func run() async throws {
        await cancelWhenGracefulShutdown {
            var log = DiskSpaceLog(reserveBytes: self.reserveBytes)
            repeat {
                // A disk that hangs must not block an event loop.
                await WorkerThreads.shared.run {
                    self.ballast.makeRoom()
                    self.ballast.restore()
                }
                if let space = await self.node.heartbeats.diskSpace() {
                    log.next(freeBytes: space.freeBytes, sizeBytes: space.sizeBytes)?
                        .write(to: self.logger)
                }
            } while (try? await Task.sleep(for: Self.interval)) != nil
        }
        self.logger.info("node stopping")
    }
}
