#if INJECTED_BUGS
package import CommandSupport
package import NodeSettings

import Runtime
import Coordinator
import Logging

/// Bugs that a test injects into a node: `cluster/chaos broken` (docs/internals/testing.md).
///
/// Not a setting: an environment variable whose name states the consequence, with one value, and only for nodes of one
/// machine.
package enum InjectedBugs {
    static let variable = "UNSAFE_TRIOLET_LOSES_DATA"
    static let quorumOfOne = "write-quorum-of-one"

    /// The configuration with the bugs that the environment requests; logs them at each start.
    package static func inject(
        into configuration: NodeConfiguration,
        by environment: [String: String]
    ) throws(Failure) -> NodeConfiguration {
        let bugs = try self.requested(by: environment, of: configuration.peer)
        guard !bugs.isEmpty else { return configuration }
        Logger(label: "triolet.node").critical(
            "a bug is injected into this node: it WILL LOSE DATA",
            metadata: ["variable": "\(self.variable)=\(self.quorumOfOne)"]
        )
        var configuration = configuration
        configuration.coordinator.injectedBugs = bugs
        return configuration
    }

    /// The bugs that the environment requests; none unless the variable is set.
    ///
    /// - Throws: if the value is unknown, or if other machines can reach the node.
    static func requested(
        by environment: [String: String],
        of peer: NodeConfiguration.Peer
    ) throws(Failure) -> Set<InjectedBug> {
        guard let value = environment[self.variable] else { return [] }
        guard value == self.quorumOfOne else {
            throw Failure("invalid \(self.variable) \"\(value)\" (valid: \(self.quorumOfOne), or unset)", .usage)
        }
        for address in [peer.listen, peer.advertise] where !["127.0.0.1", "::1", "localhost"].contains(address.host) {
            throw Failure(
                "\(self.variable) injects a bug for tests on one machine, and other machines can"
                    + " reach \(address): unset it",
                .usage
            )
        }
        return [.registerQuorumOfOne, .chunkQuorumOfOne]
    }
}

#endif
