import StoreModel

/// The versions of the peer protocol that a node supports, as its hello announces them.
///
///     lowest u8 | highest u8
///
/// The proofs of the handshake cover the hello, so an attacker cannot lower the version. Source:
/// docs/protocol/frames.md, "Versions".
struct ProtocolVersions: Hashable, Sendable, CustomStringConvertible {
    /// What this release supports; versions below 4 were those of development builds.
    static let supported = ProtocolVersions(4...6)

    let range: ClosedRange<UInt8>

    init(_ range: ClosedRange<UInt8>) { self.range = range }

    /// The highest version that both support; nil if there is none.
    func common(with other: ProtocolVersions) -> UInt8? {
        guard self.range.overlaps(other.range) else { return nil }
        return min(self.range.upperBound, other.range.upperBound)
    }

    var description: String {
        self.range.count == 1 ? "\(self.range.lowerBound)" : "\(self.range.lowerBound) to \(self.range.upperBound)"
    }
}

/// The other end of a connection, as the handshake has proved it.
struct AuthenticatedPeer: Hashable, Sendable {
    let node: NodeID
    /// The version of the protocol on this connection: the highest that both ends support.
    let version: UInt8
    var isEncrypted = false

    /// Whether requests may bring the credit for their replies, and may use standing credit.
    var hasEarlyCredit: Bool { self.version >= 5 }
}
