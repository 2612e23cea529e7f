import Cryptography
import NIOCore
import Runtime
import StoreModel

/// The ends of a connection.
enum HandshakeRole: UInt8, Hashable, Sendable {
    /// Opened the connection and sends requests.
    case dialer = 1
    /// Accepted it and replies.
    case listener = 2
}

/// The first message of each end.
///
///     magic u32 | version u8 | role u8 | lowest, highest protocol version u8 | node 16 bytes
///     | nonce 32 bytes
///
/// Layout: docs/protocol/frames.md, "Handshake".
struct HandshakeHello: Hashable, Sendable {
    static let byteCount = 56
    static let nonceBytes = 32
    static let magic: UInt32 = 0x5452_4950  // "TRIP"
    /// Of the handshake; that of the protocol is negotiated (``ProtocolVersions``).
    static let version: UInt8 = 2

    let role: HandshakeRole
    let node: NodeID
    let nonce: [UInt8]
    /// What the sender supports.
    let versions: ProtocolVersions

    init(role: HandshakeRole, node: NodeID, nonce: [UInt8], versions: ProtocolVersions = .supported) {
        self.versions = versions
        precondition(nonce.count == Self.nonceBytes)
        self.role = role
        self.node = node
        self.nonce = nonce
    }

    /// - Precondition: `bytes` holds at least ``byteCount``.
    init(from bytes: inout ByteBuffer) throws(HandshakeError) {
        typealias Fields = (UInt32, UInt8, UInt8, UInt8, UInt8, UInt64, UInt64)
        guard let (magic, version, tag, lowest, highest, high, low) = bytes.readMultipleIntegers(as: Fields.self),
            let nonce = bytes.readBytes(length: Self.nonceBytes)
        else { preconditionFailure("A hello is read once all of it is there.") }
        guard magic == Self.magic else { throw .badMagic(magic) }
        guard version == Self.version else { throw .unsupportedVersion(version) }
        guard let role = HandshakeRole(rawValue: tag) else { throw .badRole(tag) }
        guard lowest <= highest else { throw .badVersions }
        self.init(
            role: role,
            node: NodeID(high: high, low: low),
            nonce: nonce,
            versions: ProtocolVersions(lowest...highest)
        )
    }

    var encoded: [UInt8] {
        var writer = ByteWriter(reserving: Self.byteCount)
        writer.write(Self.magic)
        writer.write(Self.version)
        writer.write(self.role.rawValue)
        writer.write(self.versions.range.lowerBound)
        writer.write(self.versions.range.upperBound)
        self.node.encode(into: &writer)
        writer.writeRaw(self.nonce)
        return writer.bytes
    }
}

/// Mutual authentication: both ends prove that they know the cluster's secret before any frame.
///
///     dialer   → hello                 listener → hello
///     dialer   → mark, proof           listener → mark, proof
///
/// The dialer proves itself first: a stranger that connects learns nothing that depends on the secret. A proof covers
/// its role and both hellos, so it can be neither replayed nor reflected. The mark is what the sender remembers of the
/// other end's disk.
/// Source: docs/protocol/frames.md, "Handshake".
struct Handshake {
    /// What to do after a message of the other end.
    enum Step: Hashable {
        case send([UInt8])
        /// The other end has proved itself. Send `last`, if any; frames follow.
        case finished(AuthenticatedPeer, last: [UInt8])
    }

    static let proofBytes = 32

    private enum State {
        case hello
        case proof(HandshakeHello, version: UInt8)
    }

    private let role: HandshakeRole
    private var key: AuthenticationKey
    /// A listener accepts a proof with this key, too, and then proves itself with it.
    var secondKey: AuthenticationKey?
    /// Without one the local end remembers nothing, and accepts every mark.
    var detector: (any RollbackDetector)?
    /// The proofs cover its hashes, so that they are worthless in another TLS session.
    var binding = ChannelBinding()
    /// Whether the local listener accepts TLS, so that no dialer has a reason to fall back.
    var acceptsTLS = false
    private let ownHello: HandshakeHello
    private var state = State.hello

    /// Begins the handshake of the local node, which announces `versions`.
    ///
    /// Only tests pass a `nonce`.
    init(
        role: HandshakeRole,
        own: NodeID,
        key: AuthenticationKey,
        nonce: [UInt8] = Self.freshNonce(),
        versions: ProtocolVersions = .supported
    ) {
        self.role = role
        self.key = key
        self.ownHello = HandshakeHello(role: role, node: own, nonce: nonce, versions: versions)
    }

    /// Begins the nonce of a dialer that has tried TLS first, as in RFC 8446, section 4.1.3.
    private static let fallbackMark = Array("DOWNGRD\u{1}".utf8)

    /// Random bytes from the system's generator, which is cryptographically secure.
    static func freshNonce(isFallback: Bool = false) -> [UInt8] {
        let mark = isFallback ? Self.fallbackMark : []
        return mark + (mark.count..<HandshakeHello.nonceBytes).map { _ in UInt8.random(in: .min ... .max) }
    }

    /// The dialer's first message; empty for the listener, which waits for it.
    var opening: [UInt8] { self.role == .dialer ? self.ownHello.encoded : [] }

    /// Length of the message that comes next.
    var expectedBytes: Int {
        switch self.state {
        case .hello: HandshakeHello.byteCount
        case .proof: NodeProgress.byteCount + Self.proofBytes
        }
    }

    /// Reads the other end's next message: exactly ``expectedBytes``.
    mutating func receive(_ message: inout ByteBuffer) throws(HandshakeError) -> Step {
        let otherRole: HandshakeRole = self.role == .dialer ? .listener : .dialer
        switch self.state {
        case .hello:
            let hello = try HandshakeHello(from: &message)
            guard hello.role == otherRole else { throw .badRole(hello.role.rawValue) }
            guard let version = self.ownHello.versions.common(with: hello.versions) else {
                throw .noCommonVersion(peer: hello.versions, own: self.ownHello.versions)
            }
            // A resumed TLS session shows no certificate.
            guard !self.binding.isEncrypted || !self.binding.hashes.isEmpty else { throw .tlsRefused }
            if self.acceptsTLS, hello.nonce.starts(with: Self.fallbackMark) { throw .downgrade }
            self.state = .proof(hello, version: version)
            return .send(self.role == .dialer ? self.ownProof(to: hello) : self.ownHello.encoded)
        case .proof(let hello, let version):
            guard let mark = message.readBytes(length: NodeProgress.byteCount),
                let proof = message.readBytes(length: Self.proofBytes)
            else {
                preconditionFailure("A proof is read once all of it is there.")
            }
            // Compares in constant time.
            let transcript = self.transcript(otherRole, hello) + mark
            if let second = self.secondKey, second.isCode(proof, for: transcript) {
                self.key = second
            }
            guard self.key.isCode(proof, for: transcript) else { throw .wrongProof }
            // Incarnations count from 1: a mark of zeroes is none.
            let progress = (try? NodeProgress(decoding: mark)).flatMap {
                $0.start.incarnation > 0 ? $0 : nil
            }
            guard self.detector?.confirm(progress, rememberedBy: hello.node) ?? true else { throw .rolledBack }
            let last = self.role == .listener ? self.ownProof(to: hello) : []
            let peer = AuthenticatedPeer(node: hello.node, version: version, isEncrypted: self.binding.isEncrypted)
            return .finished(peer, last: last)
        }
    }

    /// The local end's last message: its mark of the other end, and a proof that covers it.
    private func ownProof(to hello: HandshakeHello) -> [UInt8] {
        let mark =
            self.detector?.progress(of: hello.node)?.encoded ?? [UInt8](repeating: 0, count: NodeProgress.byteCount)
        return mark + self.key.code(for: self.transcript(self.role, hello) + mark)
    }

    /// What the proof of `role` covers: its role, the dialer's hello, the listener's, the binding.
    private func transcript(_ role: HandshakeRole, _ other: HandshakeHello) -> [UInt8] {
        let (dialer, listener) = self.role == .dialer ? (self.ownHello, other) : (other, self.ownHello)
        return [role.rawValue] + dialer.encoded + listener.encoded + self.binding.hashes
    }
}
