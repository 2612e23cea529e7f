import ArgumentParser
import Foundation
import NodeSettings

/// The admin port that a command uses.
struct AdminAddress: ParsableArguments {
    @Option(help: "The admin address of a node. Default: the local cluster, or this machine's node.") var admin: String?

    @Option(help: "Directory of the local cluster.") var directory: String?

    func validate() throws {
        guard let directory, self.admin == nil else { return }
        guard FileManager.default.fileExists(atPath: ClusterDirectory(directory).plan) else {
            throw ValidationError("no cluster in \(directory)")
        }
    }

    /// host:port.
    var text: String {
        if let admin { return admin }
        let directory = ClusterDirectory(self.directory ?? ClusterDirectory.standard)
        if let cluster = try? LocalCluster.open(directory) {
            return "\(cluster.plan.admin(cluster.runningNode ?? 1))"
        }
        var reader = SettingReader.ofThisMachine(ProcessInfo.processInfo.environment)
        guard let listen = reader.address("admin.listen") as SocketName? else { return "127.0.0.1:7331" }
        return listen.isWildcard ? "127.0.0.1:\(listen.port)" : "\(listen)"
    }
}
