import CommandSupport
import FoundationEssentials
import Glibc

/// The directory of a cluster may have other files, too. The cluster neither replaces nor erases those.
extension LocalCluster {
    /// Throws if the nodes of a new cluster would take over files that exist.
    static func checkUnused(_ directory: ClusterDirectory, by plan: ClusterPlan) throws(Failure) {
        let files = FileManager.default
        for path in plan.numbers.flatMap(directory.files(ofNode:))
        where files.fileExists(atPath: path) {
            // An empty folder may be a mount point.
            if (try? files.contentsOfDirectory(atPath: path))?.allSatisfy({ $0 == "lost+found" }) == true { continue }
            throw Failure("\(path) exists, and belongs to no cluster: choose another --directory", .usage)
        }
    }

    /// Deletes what the cluster has created, and the folders that are empty then.
    ///
    /// - Precondition: no node runs.
    /// - Returns: false if the directory has other files, and stays.
    func erase() throws -> Bool {
        let (files, directory) = (FileManager.default, self.directory)
        let secrets = [directory.accessKey, directory.secretKey, directory.peerSecret, directory.adminToken].filter {
            self.plan.givenSecrets?.contains(URL(filePath: $0).lastPathComponent) != true
        }
        // The plan and the secrets go last, so that the command can be repeated after an error.
        for path in self.plan.numbers.flatMap(directory.files(ofNode:)) + secrets + [directory.plan]
        where files.fileExists(atPath: path) { try files.removeItem(atPath: path) }
        for number in self.plan.numbers { unsafe rmdir(directory.node(number)) }
        return unsafe rmdir(directory.path) == 0
    }
}
