package import Runtime
package import StoreModel

/// Settings of the connections between nodes.
///
/// The bounds are per process unless they say otherwise. Messages that are being received take at most `requestBytes`
/// plus `replyBytes`, plus ``FrameLimit/windowBytes`` for each open stream.
package struct PeeringSettings: Sendable {
    /// Shared by all copies of the settings.
    package let secrets: SecretRing
    /// The id of the local node.
    package var own: NodeID
    /// Where the peer port listens; port 0 takes any free one.
    package var listen: PeerAddress
    /// Name of the cluster.
    ///
    /// Nodes with another name are refused.
    package var cluster = ""
    /// What the node announces in handshakes.
    var versions = ProtocolVersions.supported
    /// Checks each new connection; without one a rolled-back directory goes undetected.
    package var detector: (any RollbackDetector)?
    /// Nil if connections are not encrypted.
    package var tls: PeerTLS?

    /// Longest wait for a connection, name look-up included; a slower look-up serves the next attempt.
    package var connectTimeout: Duration = .seconds(1)
    /// Longest time from a connection to the end of the handshake.
    package var handshakeTimeout: Duration = .seconds(2)
    /// How long calls wait for a connection to a node that could not be reached the last time.
    package var reconnectTimeout: Duration = .milliseconds(100)
    /// Pause after a failed attempt to connect; doubled with each that follows.
    package var backOffMin: Duration = .milliseconds(50)
    package var backOffMax: Duration = .seconds(1)

    /// The dialer sends a ping after receiving nothing for this long.
    package var pingInterval: Duration = .seconds(1)
    /// The dialer closes the connection if a ping is not answered for this long.
    package var deadAfter: Duration = .seconds(3)
    /// The listener closes a connection after receiving nothing for this long.
    package var idleTimeout: Duration = .seconds(10)
    /// Longest time from the credit for a request to its last byte.
    package var receiveTimeout: Duration = .seconds(30)
    /// Requests whose replies take longer are logged, at the level `debug`.
    package var slowRequest: Duration = .seconds(1)

    /// Maximum number of connections to one node: each of this many event loops has one of its own.
    package var connectionsPerPeer = 4
    /// Calls to one node that may be queued or in flight at once, for each of the connections.
    package var callsPerPeer = 1_024
    /// Streams open at once on one connection.
    ///
    /// Part of the protocol: the listener closes a connection that opens more.
    package var streamsPerConnection = 256
    /// Requests of one connection that are executed at once.
    package var requestsPerConnection = 128
    /// While this many bytes of replies are unsent on a connection, no more of its requests begin.
    package var unsentReplyBytes = 16 << 20
    /// Connections that the listener accepts.
    package var connectionsMax = 8 * Limit.nodes
    /// Connections that are not authenticated yet; a further one replaces the oldest.
    package var handshakesMax = 64
    /// Bytes of long requests that the listener holds at once.
    package var requestBytes = 64 << 20
    /// Bytes of long replies that are received at once.
    package var replyBytes = 64 << 20
    /// Standing credit of a connection with long requests, in bytes: 17 ms of 1 Gbit/s.
    package var standingCreditBytes = 2 << 20
    /// The dialer returns its standing credit if it has begun no long request for this time.
    package var standingCreditIdle: Duration = .seconds(30)

    package init(secret: ClusterSecret, own: NodeID, listen: PeerAddress) {
        self.secrets = SecretRing(secret)
        self.own = own
        self.listen = listen
    }
}

extension PeeringSettings {
    /// Longest message; budgets must hold one.
    package static let messageBytesMax = PeerMessage.headBytesMax + PeerMessage.bodyBytesMax

    func checkInvariants() {
        precondition(self.requestBytes >= Self.messageBytesMax, "One request must fit.")
        precondition(self.replyBytes >= Self.messageBytesMax, "One reply must fit.")
        precondition(self.connectionsPerPeer > 0)
        precondition(self.streamsPerConnection > 0 && self.requestsPerConnection > 0)
        precondition(self.callsPerPeer >= self.streamsPerConnection)
        precondition(self.deadAfter > self.pingInterval && self.idleTimeout > self.deadAfter)
    }
}

extension PeeringSettings {
    /// Refuses nodes from before release 0.4.0.
    package mutating func refuseOlderReleases() {
        self.versions = ProtocolVersions(6...ProtocolVersions.supported.range.upperBound)
    }
}
