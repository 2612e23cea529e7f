package import AdminAPI
import Coordinator
package import Jobs
import Logging
import Membership
import MetadataClient
package import Node
package import NodeSettings
import ObjectStore
import Placement
package import Runtime
import StorageNode
import StoreModel
import Synchronization

/// Takes a node from its start until it is ready, and says what it waits for.
package final class NodeStartup: Sendable {
    /// Start of the readiness reason that only a layout change resolves.
    package static let notMember = "not a member of the cluster"
    private static let noQuorum = NodeReadiness.notReady("no quorum of nodes answers")

    package let node: ClusterNode
    let configuration: NodeConfiguration
    let connector: any SeedConnector
    private let isSecretRefused: @Sendable () -> Bool
    private let logger = Logger(label: "triolet.node")
    /// Whether the buckets of the settings exist.
    private let hasBuckets = Atomic(false)
    /// The names of the members with which this node has had no contact in both directions since its start; nil before
    /// the first check (``ReachabilityCheck``).
    let unconnected = Mutex<[String]?>(nil)
    private let wasReady = Atomic(false)
    private let isStopping = Atomic(false)

    /// `isSecretRefused` returns whether other nodes have refused the cluster secret.
    package init(
        _ node: ClusterNode,
        configuration: NodeConfiguration,
        connector: any SeedConnector,
        isSecretRefused: @escaping @Sendable () -> Bool
    ) {
        self.node = node
        self.configuration = configuration
        self.connector = connector
        self.isSecretRefused = isSecretRefused
        node.coordinator.metadata.quotaLedger.refuseUntilMeasured()
    }

    /// Runs the node until the task is cancelled.
    package func run(jobPermissions: any JobAuthority) async {
        do {
            try await self.node.run(
                seeds: self.configuration.peer.seeds,
                connector: self.connector,
                jobPermissions: jobPermissions,
                plan: LayoutPlan.first(nodes:)
            ) {
                self.logDifferences()
                await self.node.coordinator.membership.raiseFormat()
                await self.node.runner.run(BucketCreator(startup: self))
            }
        } catch {
            // A node that is out of service keeps running, so that its admin port says why.
            try? await Task.sleep(for: .seconds(100 * 365 * 86_400))
            self.logger.info("stopped before this node became a member of a cluster")
        }
    }

    private func logDifferences() {
        let options = self.configuration.differences(from: self.node.coordinator.layout, as: self.node.storage.id)
            .joined(separator: " ")
        guard !options.isEmpty else { return }
        let name = self.configuration.node.name
        self.logger.warning(
            "the settings of this node differ from the layout, which stays in force",
            metadata: ["hint": "if they are right, run: triolet layout set \(name) \(options)"]
        )
    }

    /// Creates the buckets of the settings; the runner retries, so nodes can start in any order.
    private struct BucketCreator: Worker {
        let name = "create-buckets"
        let retryPauseMax = Duration.seconds(1)
        let startup: NodeStartup

        func step() async throws -> NextStep {
            for bucket in self.startup.configuration.buckets {
                do throws(ClusterError) {
                    try await self.startup.node.coordinator.createBucket(
                        bucket,
                        settings: BucketSettings(privateTo: "")
                    )
                    self.startup.logger.info("bucket created", metadata: ["bucket": "\(bucket)"])
                } catch {
                    if error.code == .bucketAlreadyOwned { continue }
                    guard error.code == .invalidBucketName else { throw error }
                    self.startup.logger.error("bucket not created", metadata: ["error": "\(error)"])
                }
            }
            self.startup.hasBuckets.store(true, ordering: .relaxed)
            return .never
        }
    }

    /// Ready if this node is a member with a usable clock, the others reach it, and a quorum replies.
    ///
    /// A quorum read of a bucket that does not exist proves the latter. In a rolling restart the next node may stop
    /// once this one is ready.
    package func readiness() async -> NodeReadiness {
        guard !self.isStopping.load(ordering: .relaxed) else { return .notReady("stopping") }
        let readiness = await self.localReadiness()
        if readiness == .ready { self.wasReady.store(true, ordering: .relaxed) }
        guard readiness != .ready, self.isSecretRefused() else { return readiness }
        return .notReady("the other nodes refuse this node's cluster secret: correct peer.secret_file")
    }

    /// Makes the node not ready for good: it has got a signal to stop.
    package func beginStopping() { self.isStopping.store(true, ordering: .relaxed) }

    /// Like ``readiness()``, but also ready if the node has lost its quorum and so have all others.
    ///
    /// If the members that it cannot reach are no majority, no other node serves better. Clients then get 503 with the
    /// reason from it, instead of refused connections from a load balancer.
    func serving() async -> NodeReadiness {
        let readiness = await self.readiness()
        guard readiness == Self.noQuorum, self.wasReady.load(ordering: .relaxed),
            let members = self.node.storage.layouts.layout?.members
        else { return readiness }
        let up = await self.node.coordinator.metadata.nodesUp()
        return members.count { !up.contains($0) } > members.count / 2 ? readiness : .ready
    }

    private func localReadiness() async -> NodeReadiness {
        let node = self.node.storage
        let coordinator = self.node.coordinator
        if let outage = node.outageText {
            return .notReady("out of service, the data directory has failed: \(outage)")
        }
        guard node.layouts.layout != nil else {
            return .notReady("waiting for the other nodes to form the cluster")
        }
        guard coordinator.membership.isMember else {
            return .notReady("\(Self.notMember): the data directory is a new one")
        }
        guard node.layouts.layout?.members.contains(node.id) == true else {
            return .notReady("removed from the cluster: stop this node")
        }
        guard node.hasAnnouncedRestart else {
            return .notReady("announcing the restart to the other nodes")
        }
        guard let probe = BucketName("triolet-readiness-probe") else { return .ready }
        do throws(ClusterError) {
            _ = try await coordinator.bucket(probe)
        } catch  where error.code != .bucketNotFound {
            return Self.noQuorum
        } catch {}
        guard let skew = coordinator.membership.clocks.skew else {
            return .notReady("comparing the clock with the other nodes")
        }
        guard skew.level < .excessive else {
            let direction = skew.seconds > 0 ? "ahead of" : "behind"
            return .notReady(
                "the clock is \(abs(skew.wholeSeconds)) s \(direction) the other nodes: "
                    + "run timedatectl set-ntp true"
            )
        }
        guard self.hasBuckets.load(ordering: .relaxed), coordinator.metadata.quotaLedger.isInitialized else {
            return .notReady("negotiating the cluster format, creating buckets and reading quotas")
        }
        do throws(ClusterError) {
            if let problem = try await coordinator.metadata.keyring.problem() {
                return .notReady(problem)
            }
        } catch { return Self.noQuorum }
        guard let names = self.unconnected.withLock({ $0 }) else {
            return .notReady("checking that the other nodes reach this one")
        }
        guard names.isEmpty else {
            return .notReady("waiting for connections in both directions with \(names.joined(separator: ", "))")
        }
        return .ready
    }
}
