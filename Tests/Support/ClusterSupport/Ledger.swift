import NIOCore
import PeerProtocol
import Register
import Runtime
import StoreModel
import Synchronization
import Wire

/// Records the requests that a coordinator sends to nodes, its own included.
final class Ledger: Sendable {
    struct Entry: Sendable {
        /// Such as "prepare object" or "write chunk".
        let request: String
        let isRemote: Bool
        /// Stored blocks in the request and in its reply.
        var bodyBytes: Int
        /// All other bytes of the request.
        let headBytes: Int
        /// Frames in which request and reply cross the network, credit for what is beyond the window included; 0 for
        /// the own node.
        var frames: Int
        /// Where in memory the blocks of the request lie; 0 without blocks.
        let bodyAddress: UInt
        /// When it was sent.
        let nanoseconds: UInt64
        /// The credit that the request brings for its reply.
        let expectedReplyBytes: Int
        /// Bytes of the reply without its stored blocks.
        var replyHeadBytes = 0

        /// Whether the reply waits for a sync: a promise of an object or an upload does not.
        var isDurable: Bool {
            (self.request.hasPrefix("prepare") && !["prepare object", "prepare upload"].contains(self.request))
                || self.request.hasPrefix("accept") || self.request.hasPrefix("write chunk")
        }
    }

    private let time: any TimeSource
    private let state = Mutex<[Entry]>([])

    init(_ time: any TimeSource) { self.time = time }

    func clear() { self.state.withLock { $0 = [] } }

    var entries: [Entry] { self.state.withLock { $0 } }

    /// Messages by request.
    var counts: [String: Int] {
        self.entries.reduce(into: [:]) { $0[$1.request, default: 0] += 1 }
    }

    var bodyBytes: Int { self.entries.reduce(0) { $0 + $1.bodyBytes } }

    /// Stored blocks that have crossed the node's link.
    var remoteBodyBytes: Int { self.entries.filter(\.isRemote).reduce(0) { $0 + $1.bodyBytes } }

    /// Frames between machines.
    var frames: Int { self.entries.reduce(0) { $0 + $1.frames } }

    fileprivate func note(_ message: PeerMessage, isRemote: Bool) -> Int {
        let request = (try? PeerRequest(message)).map { Self.name($0) } ?? "unknown"
        let bytes = message.body.readableBytes
        return self.state.withLock { entries in
            entries.append(
                Entry(
                    request: request,
                    isRemote: isRemote,
                    bodyBytes: bytes,
                    headBytes: message.head.readableBytes,
                    frames: isRemote ? FrameCount.of(message) : 0,
                    bodyAddress: bytes > 0 ? Self.address(of: message.body) : 0,
                    nanoseconds: self.time.nanoseconds,
                    expectedReplyBytes: message.expectedReplyBytes
                )
            )
            return entries.count - 1
        }
    }

    fileprivate func note(_ reply: PeerMessage, to entry: Int) {
        self.state.withLock { entries in
            guard entries.indices.contains(entry) else { return }
            entries[entry].bodyBytes += reply.body.readableBytes
            entries[entry].replyHeadBytes = reply.head.readableBytes
            if entries[entry].isRemote { entries[entry].frames += FrameCount.of(reply) }
        }
    }

    private static func address(of buffer: ByteBuffer) -> UInt {
        unsafe buffer.withUnsafeReadableBytes { UInt(bitPattern: $0.baseAddress) }
    }

    private static func name(_ request: PeerRequest) -> String {
        switch request {
        case .register(let key, let request):
            let kind =
                switch key {
                case .object: "object"
                case .part: "part"
                case .upload: "upload"
                case .manifest: "manifest"
                case .bucket: "bucket"
                case .layout: "layout"
                case .accessKeys: "access keys"
                case .quotas: "quotas"
                case .jobs: "jobs"
                case .deadLetter: "dead letter"
                case .signOuts: "sign-outs"
                case .servers: "servers"
                case .clusterKeys: "cluster keys"
                }
            switch request {
            case .prepare: return "prepare \(kind)"
            case .accept: return "accept \(kind)"
            case .read, .readIfChanged: return "read \(kind)"
            case .erase: return "erase \(kind)"
            case .repair: return "repair \(kind)"
            }
        case .scan: return "scan"
        case .fence: return "fence"
        case .heartbeat: return "heartbeat"
        case .writeChunk: return "write chunk"
        case .writeChunkAndManifest: return "write chunk and manifest"
        case .relayChunk: return "relay chunk"
        case .readChunk: return "read chunk"
        case .pullChunk: return "pull chunk"
        case .composeChunk: return "compose chunk"
        case .rebuildChunks: return "rebuild chunks"
        case .redundancy: return "redundancy"
        case .dropManifest: return "drop manifest"
        case .pushLayout: return "push layout"
        case .describe: return "describe"
        case .format: return "format"
        case .clock: return "clock"
        case .idleTime: return "idleTime"
        case .usage: return "usage"
        case .batch: return "batch"
        case .admin: return "admin"
        case .digests: return "digests"
        case .ballots: return "ballots"
        case .compareRows: return "compare rows"
        case .announce: return "announce"
        case .inFlight: return "in flight"
        case .haveChunks: return "have chunks"
        case .listChunks: return "list chunks"
        case .dropCopies: return "drop copies"
        case .scrubChunks: return "scrub chunks"
        case .heldRows: return "held rows"
        case .install: return "install"
        case .fences: return "fences"
        case .raiseFences: return "raise fences"
        case .floors: return "floors"
        case .raiseFloors: return "raise floors"
        case .change: return "change"
        }
    }
}

/// How many frames a message takes, by the code that cuts it.
enum FrameCount {
    /// Those of the message, and one for the receiver's flow-control credit if that is needed.
    static func of(_ message: PeerMessage) -> Int {
        var outgoing = OutgoingMessage(
            .request,
            stream: 1,
            message: message.kind,
            epoch: message.epoch,
            head: message.head,
            body: message.body
        )
        let content = message.head.readableBytes + message.body.readableBytes
        var frames = 0
        while !outgoing.isDone {
            if outgoing.isReady {
                _ = outgoing.nextFrame()
            } else {
                // Like ``IncomingMessage/grant()``: for all the rest at once.
                precondition(outgoing.grant(content - FrameLimit.windowBytes))
            }
            frames += 1
        }
        return frames
    }
}

/// A network that records the requests to other nodes.
struct CountingNetwork: Network {
    let remote: any Network
    let ledger: Ledger

    func call(
        _ node: NodeID,
        _ request: PeerMessage,
        within timeout: Duration
    ) async throws(NetworkError) -> PeerMessage {
        let entry = self.ledger.note(request, isRemote: true)
        let reply = try await self.remote.call(node, request, within: timeout)
        self.ledger.note(reply, to: entry)
        return reply
    }

    func send(
        _ request: PeerMessage,
        to node: NodeID,
        within timeout: Duration,
        completion: @escaping @Sendable (CallResult) -> Void
    ) {
        let entry = self.ledger.note(request, isRemote: true)
        self.remote.send(request, to: node, within: timeout) { result in
            if case .success(let reply) = result { self.ledger.note(reply, to: entry) }
            completion(result)
        }
    }
}

/// A handler that records the requests to the own node.
struct CountingHandler: PeerHandler {
    let handler: any PeerHandler
    let ledger: Ledger

    func handle(_ request: PeerMessage, from node: NodeID) async -> PeerMessage {
        let entry = self.ledger.note(request, isRemote: false)
        let reply = await self.handler.handle(request, from: node)
        self.ledger.note(reply, to: entry)
        return reply
    }
}

/// The direct way to the own node, which needs no messages: counted as if it did.
struct CountingStorage: LocalStorage {
    let node: any LocalStorage
    let ledger: Ledger

    var id: NodeID { self.node.id }
    var clusterFormat: ClusterFormat { self.node.clusterFormat }
    var blockCodec: BlockCodec { self.node.blockCodec }
    var rowsScrubbed: HybridTime? { self.node.rowsScrubbed }
    var suspects: SuspectRecords { self.node.suspects }
    var condition: StorageCondition { self.node.condition }
    var roundTrips: RoundTripTimes { self.node.roundTrips }
    var repairRow: RepairRow { self.node.repairRow }

    func isSlow(_ chunk: ChunkName) async -> Bool { await self.node.isSlow(chunk) }

    func fence(of bucket: BucketID) -> UInt64 { self.node.fence(of: bucket) }

    func hasRoom(on replicas: [NodeID]) -> Bool { self.node.hasRoom(on: replicas) }

    func raiseClusterFormat(to format: ClusterFormat) async throws(PeerCallError) {
        try await self.node.raiseClusterFormat(to: format)
    }

    func takeUnsettledTombstones() -> [RowBallot] { self.node.takeUnsettledTombstones() }

    func settle(_ tombstones: [RowBallot], under epoch: UInt64) async throws(PeerCallError) -> Int {
        try await self.node.settle(tombstones, under: epoch)
    }

    func perform(_ request: PeerRequest, under epoch: UInt64?) async throws(PeerCallError) -> PeerReply {
        _ = self.ledger.note(request.message(epoch: epoch ?? 0), isRemote: false)
        return try await self.node.perform(request, under: epoch)
    }

    func tryExecute(_ request: RegisterRequest, on key: RegisterKey, under epoch: UInt64) -> RegisterReply? {
        guard let reply = self.node.tryExecute(request, on: key, under: epoch) else { return nil }
        let message = PeerRequest.register(key, request).message(epoch: epoch)
        _ = self.ledger.note(message, isRemote: false)
        return reply
    }
}
