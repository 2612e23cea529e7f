import ArgumentParser
import Foundation

/// The admin port that a command uses.
package struct AdminAddress: ParsableArguments {
    /// The address of a node with default settings.
    package static let standard = "127.0.0.1:7331"

    @Option(help: "The admin port of a node, as HOST:PORT or URL. Default: the local cluster, or this machine's node.")
    var admin: String?

    @Option(help: "Directory of the local cluster.") var directory: String?

    func validate() throws {
        guard let directory, self.admin == nil else { return }
        guard CommandContext.localNodes?.hasCluster(in: directory) == true else {
            throw ValidationError("no cluster in \(directory)")
        }
    }

    /// The address of the admin port, as host:port or as a URL.
    package var text: String {
        self.admin ?? CommandContext.localNodes?.adminAddress(directory: self.directory) ?? Self.standard
    }
}
