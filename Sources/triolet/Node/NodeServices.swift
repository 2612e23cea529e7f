import Coordinator
import Logging
import Maintenance
import Membership
import MetadataClient
import ObjectStore
import Peering
import Placement
import Runtime
import ServiceLifecycle
import StoreModel
import Synchronization

/// Closes the peer port at graceful shutdown.
struct PeerService: Service {
    let server: PeerServer

    /// Returns when the requests in progress of other nodes have their replies.
    func run() async throws {
        // Throws only if the task is cancelled, which ends the wait as well.
        try? await gracefulShutdown()
        await self.server.shutdown()
    }
}

/// Work that is cancelled at graceful shutdown.
struct WorkService: Service {
    let work: @Sendable () async throws -> Void

    func run() async throws { try await cancelWhenGracefulShutdown(self.work) }
}

/// A service that listens on a port; its errors name the setting and the address.
struct PortService: Service, CustomStringConvertible {
    let service: any Service
    /// As in the settings: "s3.listen".
    let setting: String
    let address: SocketName

    /// Without the properties of ``service``, which libraries would log.
    var description: String { "PortService(\(self.setting), \(self.address))" }

    func run() async throws {
        do {
            try await self.service.run()
        } catch let error where !(error is CancellationError) {
            throw Failure(
                "cannot serve on \(self.setting), \(self.address): \(PlainError.text(error))"
            )
        }
    }
}

/// Forms or joins the cluster, then runs the background tasks of a member.
struct MembershipService: Service {
    /// What readiness waits for.
    final class Startup: Sendable {
        fileprivate let flag = Atomic(false)

        /// Whether the members' formats have been requested, buckets created and quotas read.
        var isComplete: Bool { self.flag.load(ordering: .relaxed) }
    }

    private static let bucketRetryDelay = Duration.seconds(1)

    let coordinator: Coordinator
    let own: LayoutNode
    let seeds: [String]
    let connector: any SeedConnector
    /// Created as soon as the cluster has a layout.
    let buckets: [BucketName]
    /// See ``NodeConfiguration/differences(from:as:)``.
    let differences: @Sendable (LayoutRecord?) -> [String]
    let isSecretRefused: @Sendable () -> Bool
    let logger: Logger
    let startup = Startup()

    /// Runs until graceful shutdown, which also ends the wait for other nodes.
    func run() async throws {
        await cancelWhenGracefulShutdown {
            do throws(ClusterError) {
                if self.coordinator.layout == nil {
                    self.logger.info(
                        "waiting for all seeds to form the cluster",
                        metadata: ["seeds": "\(self.seeds.joined(separator: ","))"]
                    )
                }
                try await self.coordinator.membership.formCluster(
                    seeds: self.seeds,
                    own: self.own,
                    connector: self.connector,
                    plan: { try LayoutPlan.first(nodes: $0) }
                )
                if !self.coordinator.membership.isMember {
                    self.logNotMember()
                    try await self.coordinator.membership.waitForMembership()
                }
            } catch {
                // A node that is out of service keeps running, so that its admin port says why.
                while (try? await Task.sleep(for: .seconds(3_600))) != nil {}
                self.logger.info("stopped before this node became a member of a cluster")
                return
            }
            self.logger.info(
                "this node is a member of the cluster",
                metadata: [
                    "node.name": "\(self.own.name)",
                    "epoch": "\(self.coordinator.layout?.epoch ?? 0)",
                ]
            )
            self.logDifferences()
            await withDiscardingTaskGroup { group in
                group.addTask { await self.coordinator.membership.clocks.run() }
                await self.coordinator.membership.raiseFormat()
                for bucket in self.buckets { await self.create(bucket) }
                group.addTask { await self.measureQuotas() }
                group.addTask { await self.coordinator.maintenance.lifecycle.run() }
                await self.coordinator.runMaintenance()
            }
        }
    }

    /// Measures quotas until the task is cancelled; the start is complete once they are known.
    private func measureQuotas() async {
        while !Task.isCancelled {
            let metadata = self.coordinator.metadata
            _ = await self.logger.attempt("measure quotas") { try await metadata.measureQuotas() }
            // Sizes may take minutes after a crash of all nodes.
            let isKnown = metadata.quotaLedger.isInitialized
            if isKnown { self.startup.flag.store(true, ordering: .relaxed) }
            try? await Task.sleep(for: isKnown ? MetadataClient.quotaInterval : .milliseconds(100))
        }
    }

    private func logDifferences() {
        let options = self.differences(self.coordinator.layout).joined(separator: " ")
        guard !options.isEmpty else { return }
        self.logger.warning(
            "the settings of this node differ from the layout, which stays in force",
            metadata: [
                "hint": "if they are right, run: triolet layout set \(self.own.name) \(options)"
            ]
        )
    }

    /// Logs why the node waits, and the command that makes it a member.
    private func logNotMember() {
        let member = self.coordinator.layout?.nodes.first { $0.address == self.own.address }
        var metadata: Logger.Metadata = [
            "node.id": "\(self.own.id)",
            "node.address": "\(self.own.address)",
        ]
        guard let member else {
            metadata["hint"] =
                "run: triolet layout add \(self.own.address)"
            return self.logger.warning("not a member of the cluster", metadata: metadata)
        }
        metadata["member.id"] = "\(member.id)"
        metadata["member.name"] = "\(member.name)"
        metadata["hint"] =
            "run: triolet layout replace \(member.name)"
        self.logger.warning(
            "not a member of the cluster: the member at this address has another data directory",
            metadata: metadata
        )
    }

    /// Retries until the bucket exists, so that nodes can start in any order.
    private func create(_ bucket: BucketName) async {
        while !Task.isCancelled {
            do throws(ClusterError) {
                try await self.coordinator.createBucket(bucket)
                return self.logger.info("bucket created", metadata: ["bucket": "\(bucket)"])
            } catch {
                if error.code == .bucketAlreadyOwned { return }
                self.logger.debug(
                    "cannot create the bucket yet",
                    metadata: ["bucket": "\(bucket)", "error": "\(error)"]
                )
            }
            try? await Task.sleep(for: Self.bucketRetryDelay)
        }
    }
}

extension NodeConfiguration.Admin {
    func service(_ server: any Service) -> PortService {
        PortService(service: server, setting: "admin.listen", address: self.listen)
    }
}

extension NodeConfiguration.S3 {
    func service(_ server: any Service) -> PortService {
        PortService(service: server, setting: "s3.listen", address: self.listen)
    }
}
