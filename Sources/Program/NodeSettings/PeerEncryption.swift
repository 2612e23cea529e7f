import CommandSupport
package import StoreModel

/// Whether connections between nodes use TLS: the setting `peer.tls`.
package enum PeerEncryption: String, CaseIterable, Hashable, Sendable {
    case off
    /// With every node that has it.
    case preferred
    case required
}

extension NodeConfiguration {
    /// The setting, or its default for these addresses and this data directory.
    ///
    /// A directory of release 0.2.0 belongs to a cluster whose other nodes may not know TLS yet. They all do once
    /// the cluster's format has risen.
    package func peerEncryption(under format: ClusterFormat) -> PeerEncryption {
        if let given = self.peer.tls { return given }
        let addresses = [self.peer.advertise] + self.peer.seeds.compactMap { SocketName($0) }
        if addresses.allSatisfy(\.isLoopback) { return .off }
        return format == .first && DirectoryFormat.ofCreation(self.node.data) == .first ? .preferred : .required
    }
}
