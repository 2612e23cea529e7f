import AdminAPI
import Administration
import ArgumentParser
import CommandSupport
import Coordinator
import FoundationEssentials
import MetadataClient
import MetadataStore
import Node
import NodeProcess
import NodeSettings
import ObjectStore
import Platform
import Salvage
import StorageNode
import StoreModel

struct RecoverCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "recover",
        abstract: "Form a new cluster from backups, or from what is left after a lost majority.",
        discussion: """
            Run it in place of one node of the new cluster, with that node's settings; start the \
            others as usual, all with empty data directories. It writes everything in the old \
            directories into the new cluster, and ends. Then start this node as usual. The old \
            directories are not changed, and the command can be repeated. Exit code 3 if \
            objects are or may be missing.
            """,
        example: "recover --from /backup/n1 --from /backup/n2"
    )

    /// Longest wait for the other nodes of the new cluster.
    private static let formationTimeout = Duration.seconds(600)

    @Option(parsing: .upToNextOption, help: "Data directories and disks of the old cluster, or copies of them.")
    var from: [String]

    @Option(help: "BUCKET/NAME: take that bucket from its snapshot. May be repeated.") var snapshot: [String] = []

    @Flag(help: "Accept that the writes which the command names may be missing.") var acceptDataLoss = false

    @OptionGroup var options: NodeOptions

    func run() async throws {
        ServeCommand.prepareProcess()
        var configuration = try self.options.load()
        let salvage = try await Salvage(
            directories: self.from,
            keys: configuration.coordinator.metadata.clusterKeys,
            snapshots: self.snapshot
        )
        for line in salvage.statement { Terminal.print(line) }
        if !configuration.node.disks.isEmpty {
            Terminal.print(
                "- This node adds its empty disks, which must be mounted: "
                    + configuration.node.disks.joined(separator: ", ") + "."
            )
        }
        guard self.acceptDataLoss else {
            let output = SalvageOutput()
            let summary = try await salvage.run(into: DryRun(), background: TaskBackground(), report: output.report)
            do { try output.finish(summary) } catch { Terminal.print("\(error)") }
            throw Failure("nothing was changed (add --accept-data-loss to go on)", .usage)
        }
        try await Self.checkIsNew(directory: configuration.node.data, salvage)
        // They would take the names of the old ones.
        configuration.buckets = []
        // No operator can add the disks of this node while it takes its share of the content.
        configuration.node.addsDisks = true
        if configuration.log.level == "info" { configuration.log.level = "warning" }
        configuration.log.bootstrap(node: configuration.node.name)
        try await NodeProcess.run(configuration) { try await Self.recover(salvage, on: $0) }
    }

    private static func recover(_ salvage: Salvage, on startup: NodeStartup) async throws {
        try await self.waitUntilReady(startup, salvage)
        let unused = await startup.unusedDisks()
        guard unused.isEmpty else {
            throw Failure(
                "nothing was restored, since content would fill node.data in place of these disks: "
                    + unused.joined(separator: "; ")
                    + ". Mount them empty, run triolet disk add on the other nodes, and retry",
                .usage
            )
        }
        let output = SalvageOutput()
        do {
            let summary = try await ClusterRecovery(into: startup.node.coordinator).run(salvage, report: output.report)
            Terminal.print("The new cluster has the data that was found. Start this node, then run: triolet status")
            try output.finish(summary)
        } catch let error as ClusterError where error.code == .bucketAlreadyOwned {
            throw Failure(
                "the new cluster has a bucket with an old one's name:" + " delete it, and remove the setting buckets"
            )
        } catch let error where !(error is Failure) {
            throw Failure("the recovery is incomplete, run the command again: \(error)")
        }
    }

    private static func waitUntilReady(_ startup: NodeStartup, _ salvage: Salvage) async throws {
        var last = ""
        let start = ContinuousClock.now
        while ContinuousClock.now - start < Self.formationTimeout {
            let readiness = await startup.readiness()
            try self.checkIsNew(startup.node.coordinator.layout?.nodes.map(\.id) ?? [], salvage)
            // The old cluster may have used the newest format.
            if readiness == .ready, startup.node.storage.clusterFormat == .newest { return }
            if case .notReady(let reason) = readiness, reason != last, ContinuousClock.now - start > .seconds(2) {
                Terminal.printError(reason)
                last = reason
            }
            try await Task.sleep(for: .milliseconds(250))
        }
        throw Failure("timed out waiting for the new cluster: \(last)", .degraded)
    }

    /// A start in a directory of the old cluster, however damaged, would delete its chunks.
    private static func checkIsNew(directory: String, _ salvage: Salvage) async throws(Failure) {
        if let node = await Salvage.rows(in: directory)?.node {
            return try self.checkIsNew([node], salvage)
        }
        guard Salvage.isDataDirectory(directory) else { return }
        throw Failure("node.data, \(directory), has damaged data: choose an empty directory", .usage)
    }

    private static func checkIsNew(_ nodes: [NodeID], _ salvage: Salvage) throws(Failure) {
        guard let old = salvage.layout?.nodes.first(where: { nodes.contains($0.id) }) else { return }
        throw Failure(
            "\(old.name) belongs to the old cluster: stop all nodes," + " and give each an empty data directory",
            .usage
        )
    }
}
