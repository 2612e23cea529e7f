import CommandSupport
import FoundationEssentials
import NodeSettings

/// Finds the local cluster in a directory, and the node that is installed on this machine.
struct ThisMachine: LocalNodes {
    func hasCluster(in directory: String) -> Bool {
        FileManager.default.fileExists(atPath: ClusterDirectory(directory).plan)
    }

    func adminAddress(directory: String?) -> String {
        if let cluster = try? LocalCluster.open(ClusterDirectory(directory ?? ClusterDirectory.standard)) {
            return "\(cluster.plan.admin(cluster.runningNode ?? 1))"
        }
        var reader = SettingReader.ofThisMachine(ProcessInfo.processInfo.environment)
        guard let listen = reader.address("admin.listen") as SocketName? else { return AdminAddress.standard }
        return listen.isWildcard ? "127.0.0.1:\(listen.port)" : "\(listen)"
    }

    func adminToken(for address: SocketName) -> (text: String?, error: String?) {
        let token = NodeToken(for: address, environment: ProcessInfo.processInfo.environment)
        return (token.text, token.error)
    }

    func trialSession() throws(Failure) -> S3Session? { try LocalCluster.trialSession() }
}
