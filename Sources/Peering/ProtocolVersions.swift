import StoreModel

/// The versions of the peer protocol that a node supports.
///
/// 1 is that of release 0.1.0. Since 2, requests carry the id of the S3 request that they belong
/// to. Since 3, the handshake carries what each end remembers of the other's disk.
///
/// A node announces them in the last 8 bytes of its nonce: release 0.1.0 refuses a hello with
/// another version or a reserved field that is not 0, but takes any nonce. The proofs cover the
/// nonce, so the version cannot be lowered on the way. TLS 1.3 signals in its random value, too
/// (RFC 8446, section 4.1.3). Layout: docs/protocol/frames.md, "Versions".
///
///     marker 6 bytes = "TRIVER" | lowest u8 | highest u8
struct ProtocolVersions: Hashable, Sendable, CustomStringConvertible {
    static let byteCount = 8
    private static let marker = Array("TRIVER".utf8)

    /// What this release supports.
    static let supported = ProtocolVersions(1...3)
    /// What a node supports that announces nothing.
    static let unannounced = ProtocolVersions(1...1)

    let range: ClosedRange<UInt8>

    init(_ range: ClosedRange<UInt8>) {
        precondition(range.lowerBound > 0, "Versions count from 1.")
        self.range = range
    }

    /// Reads the announcement in a nonce; without one it is ``unannounced``.
    init(announcedIn nonce: [UInt8]) {
        let bytes = Array(nonce.suffix(Self.byteCount))
        guard bytes.count == Self.byteCount, bytes.starts(with: Self.marker),
            bytes[6] > 0, bytes[6] <= bytes[7]
        else {
            self = .unannounced
            return
        }
        self.init(bytes[6]...bytes[7])
    }

    var announcement: [UInt8] { Self.marker + [self.range.lowerBound, self.range.upperBound] }

    /// The highest version that both support; nil if there is none.
    func common(with other: ProtocolVersions) -> UInt8? {
        guard self.range.overlaps(other.range) else { return nil }
        return min(self.range.upperBound, other.range.upperBound)
    }

    var description: String {
        self.range.count == 1
            ? "\(self.range.lowerBound)" : "\(self.range.lowerBound) to \(self.range.upperBound)"
    }
}

/// The other end of a connection, as the handshake has proved it.
struct AuthenticatedPeer: Hashable, Sendable {
    let node: NodeID
    /// The version of the protocol on this connection: the highest that both ends support.
    let version: UInt8

    /// Whether requests may carry the id of their S3 request.
    var acceptsRequestIDs: Bool { self.version >= 2 }
}
