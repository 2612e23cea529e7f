import NIOCore
package import Register
package import Runtime
package import StoreModel
package import Wire

/// A request to a node.
///
/// Bytes: docs/protocol/messages.md.
package enum PeerRequest: Sendable {
    case register(RegisterKey, RegisterRequest)
    case scan(ScanRequest)
    /// Accepts of the bucket's objects with a lower generation are refused from now on.
    case fence(BucketID, generation: UInt64)
    case writeChunk(ChunkName, StoredChunk, isRepair: Bool = false)
    /// Also the accept that creates the chunk's manifest: 1 if the node has accepted it, or 0.
    case writeChunkAndManifest(ChunkName, StoredChunk, RegisterValue)
    /// Like `writeChunk`; the node also keeps the chunk in memory for this many pulls of others.
    case relayChunk(ChunkName, StoredChunk, pulls: UInt8)
    /// All blocks if `blocks` is nil.
    case readChunk(ChunkName, blocks: Range<Int>?, isRepair: Bool = false)
    case pullChunk(PullRequest)
    case composeChunk(ComposeRequest)
    case rebuildChunks(RebuildRequest)
    /// The node's part of the answer to what may fail; answered in any epoch.
    case redundancy(RedundancyRequest)
    /// Deletes all chunks of the manifest that are in none of the runs.
    case dropManifest(ManifestID, keeping: [SegmentRun])
    case pushLayout(LayoutRecord)
    case describe
    /// Which ``ClusterFormat`` the node reads and writes; answered in any epoch.
    case format
    /// The node's wall clock, in microseconds since 1970; answered in any epoch.
    case clock
    /// Microseconds since the node's last request of a client; answered in any epoch.
    case idleTime
    /// The digests of a partition's ranges; nil requests one digest for each partition.
    case digests(PartitionID?)
    case ballots(BallotRequest)
    /// Whether the node has accepted these very ballots; at most ``BallotPage/rowsMax``.
    case compareRows([RowBallot])
    /// The sender has restarted: record its start if the last one seen is `after`, otherwise return that one.
    case announce(NodeIncarnation, after: NodeIncarnation?)
    /// The state of the sender's disk; answered in any epoch.
    case heartbeat(Heartbeat)
    /// Whether the node's coordinator has the operation in flight: 1 or 0.
    case inFlight(InFlightOperation)
    /// Which of these chunks the node's index does not have; at most ``Limit/chunkNames``.
    case haveChunks([ChunkName])
    /// The next chunks of the node, in order of name; at most ``Limit/chunkNames``.
    case listChunks(after: ChunkName?, limit: Int)
    /// Deletes copies; from other nodes only those of parts are accepted.
    case dropCopies([ChunkName])
    /// Accepted from the local node only.
    case scrubChunks(ScrubRequest)
    case heldRows(HeldRowsRequest)
    case install(InstallRequest)
    /// Fences of the buckets after this one.
    case fences(after: BucketID?)
    /// At most ``FencePage/fencesMax``.
    case raiseFences([BucketFence])
    case floors(PartitionID)
    case raiseFloors(PartitionID, PartitionFloors)
    /// A forwarded change; answered in any epoch.
    case change(ChangeRequest)
    /// The sizes of the node's rows of at most ``usageBucketsMax`` buckets.
    case usage([BucketID])
    /// Requests that are executed at the same time: see ``RequestBatcher``.
    case batch([PeerMessage])
    /// A request of an operator that another node relays; answered in any epoch and state.
    case admin([UInt8])

    /// Maximum number of buckets of a request for sizes: the reply has up to 1.8 MB.
    package static let usageBucketsMax = 128
    /// Longest request of an operator, and longest reply to it, in bytes.
    package static let adminBytesMax = 4 << 20
}

extension PeerRequest {
    /// The message that carries the request.
    package func message(epoch: UInt64) -> PeerMessage {
        var writer = ByteWriter()
        var body = ByteBuffer()
        switch self {
        case .register(let key, let request):
            key.encode(into: &writer)
            request.encode(into: &writer)
        case .scan(let request): request.encode(into: &writer)
        case .fence(let bucket, let generation):
            bucket.encode(into: &writer)
            writer.write(generation)
        case .writeChunk(let name, let chunk, _):
            name.encode(into: &writer)
            chunk.header.encode(into: &writer)
            body = chunk.blocks
        case .writeChunkAndManifest(let name, let chunk, let value):
            name.encode(into: &writer)
            chunk.header.encode(into: &writer)
            value.encode(into: &writer)
            body = chunk.blocks
        case .relayChunk(let name, let chunk, let pulls):
            name.encode(into: &writer)
            chunk.header.encode(into: &writer)
            writer.write(pulls)
            body = chunk.blocks
        case .readChunk(let name, let blocks, _):
            name.encode(into: &writer)
            writer.writeOptional(blocks) {
                $0.write(UInt32($1.lowerBound))
                $0.write(UInt32($1.upperBound))
            }
        case .pullChunk(let request): request.encode(into: &writer)
        case .composeChunk(let request): request.encode(into: &writer)
        case .rebuildChunks(let request): request.encode(into: &writer)
        case .dropManifest(let manifest, let kept):
            manifest.encode(into: &writer)
            writer.writeList(kept)
        case .pushLayout(let layout): layout.encode(into: &writer)
        case .describe, .format, .clock, .idleTime: break
        case .redundancy(let request): request.encode(into: &writer)
        case .digests(let partition): writer.writeOptional(partition)
        case .ballots(let request): request.encode(into: &writer)
        case .compareRows(let rows): writer.writeList(rows)
        case .announce(let start, let previous):
            start.encode(into: &writer)
            writer.writeOptional(previous)
        case .inFlight(let operation): operation.encode(into: &writer)
        case .heartbeat(let heartbeat): heartbeat.encode(into: &writer)
        case .haveChunks(let names), .dropCopies(let names):
            writer.writeList(names)
        case .listChunks(let after, let limit):
            precondition((1...Limit.chunkNames).contains(limit))
            writer.writeOptional(after)
            writer.write(UInt32(limit))
        case .scrubChunks(let request): request.encode(into: &writer)
        case .heldRows(let request): request.encode(into: &writer)
        case .install(let request): request.encode(into: &writer)
        case .fences(let bucket): writer.writeOptional(bucket)
        case .raiseFences(let fences): writer.writeList(fences)
        case .floors(let partition): partition.encode(into: &writer)
        case .raiseFloors(let partition, let floors):
            partition.encode(into: &writer)
            floors.encode(into: &writer)
        case .change(let request): request.encode(into: &writer)
        case .usage(let buckets): writer.writeList(buckets)
        case .batch(let requests): writer.writeList(requests) { $1.encodeInBatch(into: &$0) }
        case .admin(let bytes): writer.writeBytes(bytes)
        }
        return PeerMessage(kind: self.kind.rawValue, epoch: epoch, head: ByteBuffer(bytes: writer.bytes), body: body)
    }

    package var kind: MessageKind {
        switch self {
        case .register: .register
        case .scan: .scan
        case .fence: .fence
        case .writeChunk(_, _, let isRepair): isRepair ? .writeChunkForRepair : .writeChunk
        case .writeChunkAndManifest: .writeChunkAndManifest
        case .relayChunk: .relayChunk
        case .readChunk(_, _, let isRepair): isRepair ? .readChunkForRepair : .readChunk
        case .pullChunk(let request):
            switch request.kind {
            case .ordinary: .pullChunk
            case .repair: .pullChunkForRepair
            case .short: .pullShortChunk
            case .relayed: .pullRelayedChunk
            }
        case .composeChunk: .composeChunk
        case .rebuildChunks: .rebuildChunks
        case .redundancy: .redundancy
        case .dropManifest: .dropManifest
        case .pushLayout: .pushLayout
        case .describe: .describe
        case .format: .format
        case .clock: .clock
        case .idleTime: .idleTime
        case .digests: .digests
        case .ballots: .ballots
        case .compareRows: .compareRows
        case .announce: .announce
        case .heartbeat: .heartbeat
        case .inFlight: .inFlight
        case .haveChunks: .haveChunks
        case .listChunks: .listChunks
        case .dropCopies: .dropCopies
        case .scrubChunks: .scrubChunks
        case .heldRows: .heldRows
        case .install: .install
        case .fences: .fences
        case .raiseFences: .raiseFences
        case .floors: .floors
        case .raiseFloors: .raiseFloors
        case .change: .change
        case .usage: .usage
        case .batch: .batch
        case .admin: .admin
        }
    }

    /// Whether a message may be a request about a register without a value; decodes nothing.
    package static func isRegisterWithoutValue(_ message: PeerMessage) -> Bool {
        guard message.kind == MessageKind.register.rawValue,
            let keyBytes = message.head.getInteger(at: message.head.readerIndex, as: UInt32.self)
        else { return false }
        return message.head.readableBytes <= 4 + Int(keyBytes) + 1 + Ballot.byteCount
    }

    /// Reads a request.
    ///
    /// Throws the reason if the bytes are no request.
    package init(_ message: borrowing PeerMessage) throws(RecordError) {
        guard let kind = MessageKind(rawValue: message.kind) else {
            throw .unknownTag(message.kind)
        }
        var reader = message.headReader
        switch kind {
        case .register:
            self = .register(try RegisterKey(from: &reader), try RegisterRequest(from: &reader))
        case .scan: self = .scan(try ScanRequest(from: &reader))
        case .fence:
            self = .fence(try BucketID(from: &reader), generation: try reader.read())
        case .writeChunk, .writeChunkForRepair:
            self = .writeChunk(
                try ChunkName(from: &reader),
                try Self.chunk(&reader, body: message.body),
                isRepair: kind == .writeChunkForRepair
            )
        case .writeChunkAndManifest:
            self = .writeChunkAndManifest(
                try ChunkName(from: &reader),
                try Self.chunk(&reader, body: message.body),
                try RegisterValue(from: &reader)
            )
        case .relayChunk:
            self = .relayChunk(
                try ChunkName(from: &reader),
                try Self.chunk(&reader, body: message.body),
                pulls: try reader.read()
            )
        case .readChunk, .readChunkForRepair:
            self = .readChunk(
                try ChunkName(from: &reader),
                blocks: try reader.readOptional(Self.blocks),
                isRepair: kind == .readChunkForRepair
            )
        case .pullChunk, .pullChunkForRepair, .pullShortChunk, .pullRelayedChunk:
            var request = try PullRequest(from: &reader)
            if kind == .pullChunkForRepair { request.kind = .repair }
            if kind == .pullShortChunk { request.kind = .short }
            if kind == .pullRelayedChunk { request.kind = .relayed }
            self = .pullChunk(request)
        case .composeChunk: self = .composeChunk(try ComposeRequest(from: &reader))
        case .rebuildChunks: self = .rebuildChunks(try RebuildRequest(from: &reader))
        case .redundancy: self = .redundancy(try RedundancyRequest(from: &reader))
        case .dropManifest:
            self = .dropManifest(
                try ManifestID(from: &reader),
                keeping: try reader.readList(limit: Limit.segmentRuns, SegmentRun.init(from:))
            )
        case .pushLayout: self = .pushLayout(try LayoutRecord(from: &reader))
        case .describe: self = .describe
        case .format: self = .format
        case .clock: self = .clock
        case .idleTime: self = .idleTime
        case .digests:
            self = .digests(try reader.readOptional(PartitionID.init(from:)))
        case .ballots: self = .ballots(try BallotRequest(from: &reader))
        case .compareRows:
            self = .compareRows(try reader.readList(limit: BallotPage.rowsMax, RowBallot.init(from:)))
        case .announce:
            let start = try NodeIncarnation(from: &reader)
            self = .announce(start, after: try reader.readOptional(NodeIncarnation.init(from:)))
        case .heartbeat: self = .heartbeat(try Heartbeat(from: &reader))
        case .inFlight: self = .inFlight(try InFlightOperation(from: &reader))
        case .change: self = .change(try ChangeRequest(from: &reader))
        case .usage:
            self = .usage(try reader.readList(limit: Self.usageBucketsMax, BucketID.init(from:)))
        case .batch:
            let requests = try reader.readList(limit: RequestBatcher.requestsMax, PeerMessage.init(inBatch:))
            guard requests.allSatisfy(\.fitsBatch) else { throw .invalid("request in a batch") }
            self = .batch(requests)
        case .admin: self = .admin(try reader.readBytes(limit: Self.adminBytesMax))
        case .haveChunks: self = .haveChunks(try Self.names(&reader))
        case .listChunks:
            let after = try reader.readOptional(ChunkName.init(from:))
            let limit = Int(try reader.read(UInt32.self))
            guard (1...Limit.chunkNames).contains(limit) else { throw .invalid("limit of names") }
            self = .listChunks(after: after, limit: limit)
        case .dropCopies: self = .dropCopies(try Self.names(&reader))
        case .scrubChunks: self = .scrubChunks(try ScrubRequest(from: &reader))
        case .heldRows: self = .heldRows(try HeldRowsRequest(from: &reader))
        case .install: self = .install(try InstallRequest(from: &reader))
        case .fences:
            self = .fences(after: try reader.readOptional(BucketID.init(from:)))
        case .raiseFences:
            self = .raiseFences(try reader.readList(limit: FencePage.fencesMax, BucketFence.init(from:)))
        case .floors: self = .floors(try PartitionID(from: &reader))
        case .raiseFloors:
            self = .raiseFloors(try PartitionID(from: &reader), try PartitionFloors(from: &reader))
        case .done, .registerReply, .rows, .blocks, .description, .staleLayout, .needLayout, .failure, .digestList,
            .ballotPage, .chunkNames, .scrubPage, .heldRowList, .installed, .fenceList, .floorPair, .changeReply,
            .composedChunk, .seenStart, .equalRows, .usageList, .batchReply, .adminReply, .jointRows, .redundancyReport:
            throw .unknownTag(message.kind)
        }
        try reader.finish()
        let hasBody =
            kind == .writeChunk || kind == .writeChunkForRepair || kind == .writeChunkAndManifest || kind == .relayChunk
        guard hasBody || message.body.readableBytes == 0 else {
            throw .trailingBytes(message.body.readableBytes)
        }
    }

    static func names(_ reader: inout ByteReader) throws(RecordError) -> [ChunkName] {
        try reader.readList(limit: Limit.chunkNames, ChunkName.init(from:))
    }

    private static func blocks(_ reader: inout ByteReader) throws(RecordError) -> Range<Int> {
        let lower = Int(try reader.read(UInt32.self))
        let upper = Int(try reader.read(UInt32.self))
        guard lower < upper, upper <= Limit.chunkBlocks else { throw .invalid("block range") }
        return lower..<upper
    }

    static func chunk(_ reader: inout ByteReader, body: ByteBuffer) throws(RecordError) -> StoredChunk {
        let header = try ChunkHeader(from: &reader)
        do throws(BlockError) {
            return try StoredChunk(header: header, blocks: body)
        } catch { throw .invalid("body length") }
    }
}
