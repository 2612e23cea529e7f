import CommandSupport
import FoundationEssentials
import Glibc
import NodeSettings
import S3Client
import S3Protocol

extension LocalCluster {
    /// An S3 client of one node with the root key.
    func client(_ number: Int) -> S3Client {
        S3Client(
            self.plan.s3(number),
            accessKey: self.root.accessKey,
            secretKey: self.root.secretKey,
            region: defaultRegion
        )
    }

    /// A session with the trial cluster in `.triolet`; says so on standard error.
    ///
    /// Unlike `triolet env`, this function never reads the settings of an installed node.
    ///
    /// - Returns: nil if the working directory has no cluster.
    /// - Throws: if the cluster belongs to another user, or none of its nodes runs. In both cases a stranger's program
    ///   could listen on its ports and receive the user's files.
    static func trialSession() throws(Failure) -> S3Session? {
        let name = ClusterDirectory.standard
        let directory = ClusterDirectory(name)
        guard FileManager.default.fileExists(atPath: directory.plan) else { return nil }
        var status = stat()
        guard unsafe lstat(name, &status) == 0, status.isFolder, status.st_uid == geteuid() else {
            throw Failure(
                "no S3 endpoint: \(name) is a link or belongs to another user"
                    + " (to use its cluster: eval \"$(triolet env)\")",
                .usage
            )
        }
        let cluster: LocalCluster
        do { cluster = try self.open(directory) } catch { throw Failure("\(error)", .usage) }
        guard let running = cluster.runningNode else {
            throw Failure("the trial cluster in \(name) is not running (start it with: triolet cluster up)", .degraded)
        }
        Terminal.printError("triolet: using the trial cluster in \(name)")
        return S3Session(cluster.client(running), wasReachable: true) {
            cluster.runningNode.map { cluster.client($0) }
        }
    }
}
