import NIOCore
package import Placement
package import Register
package import Runtime
package import StoreModel
package import Wire

/// A node's reply.
///
/// Bytes: docs/protocol/messages.md.
package enum PeerReply: Sendable {
    /// Executed.
    ///
    /// The number is the stored bytes that a pull moved, the chunks or copies that were deleted, a cluster format, or 1
    /// for an operation in flight; 0 otherwise.
    case done(UInt64)
    case register(RegisterReply)
    case rows(ScanPage)
    case blocks(ChunkSlice)
    case description(NodeDescription)
    case staleLayout(LayoutRecord)
    case needLayout
    case failure(PeerFailure)
    /// Of the ranges of a partition, or of all partitions of the ring and, last, the system's.
    case digests([RowDigest])
    case ballots(BallotPage)
    /// For each compared row, in order, whether the node has accepted that very ballot.
    case equalRows([Bool])
    /// In the order of the request, or in that of their names.
    case chunkNames([ChunkName])
    case scrubbed(ScrubbedPage)
    case composed(ComposedChunk)
    /// For the first of the requested keys, in their order: at least one, as many as fit into a page.
    case heldRows([ReplicaRow])
    /// For each row to install, in order, whether the node has it now.
    case installed([Bool])
    case fences(FencePage)
    case floors(PartitionFloors)
    case change(ChangeReply)
    /// The newest start that was seen of the sender, which is not the one before its current one.
    case seenStart(NodeIncarnation)
    /// For each of the node's ``Layout/partitionGroups`` the sizes of the requested buckets, and then of all manifests;
    /// empty while the node counts its rows.
    case usage([Usage])
    /// In the order of the requests; nil for a reply that did not fit into the message.
    case batch([PeerMessage?])
    case admin([UInt8])
    case redundancy(RedundancyReport)
}

extension PeerReply {
    /// The message that carries the reply.
    package func message(epoch: UInt64) -> PeerMessage {
        var writer = ByteWriter()
        var body = ByteBuffer()
        let kind: MessageKind
        switch self {
        case .done(let number):
            kind = .done
            writer.write(number)
        case .register(let reply):
            kind = .registerReply
            reply.encode(into: &writer)
        case .rows(let page):
            kind = page.switchBallot == .zero ? .rows : .jointRows
            page.encode(into: &writer)
            if kind == .jointRows { page.switchBallot.encode(into: &writer) }
        case .blocks(let slice):
            kind = .blocks
            slice.header.encode(into: &writer)
            body = slice.blocks
        case .description(let description):
            kind = .description
            description.encode(into: &writer)
        case .staleLayout(let layout):
            kind = .staleLayout
            layout.encode(into: &writer)
        case .needLayout: kind = .needLayout
        case .failure(let failure):
            kind = .failure
            failure.encode(into: &writer)
        case .digests(let digests):
            kind = .digestList
            writer.writeList(digests)
        case .ballots(let page):
            kind = .ballotPage
            page.encode(into: &writer)
        case .equalRows(let rows):
            kind = .equalRows
            writer.writeList(rows) { $0.write($1) }
        case .chunkNames(let names):
            kind = .chunkNames
            writer.writeList(names)
        case .scrubbed(let page):
            kind = .scrubPage
            page.encode(into: &writer)
        case .composed(let chunk):
            kind = .composedChunk
            chunk.encode(into: &writer)
        case .heldRows(let rows):
            kind = .heldRowList
            writer.writeList(rows)
        case .installed(let outcomes):
            kind = .installed
            writer.writeList(outcomes) { $0.write($1) }
        case .fences(let page):
            kind = .fenceList
            page.encode(into: &writer)
        case .floors(let floors):
            kind = .floorPair
            floors.encode(into: &writer)
        case .change(let reply):
            kind = .changeReply
            reply.encode(into: &writer)
        case .seenStart(let start):
            kind = .seenStart
            start.encode(into: &writer)
        case .usage(let sizes):
            kind = .usageList
            writer.writeList(sizes)
        case .batch(let replies):
            kind = .batchReply
            writer.writeList(replies) { $0.writeOptional($1) { $1.encodeInBatch(into: &$0) } }
        case .redundancy(let report):
            kind = .redundancyReport
            report.encode(into: &writer)
        case .admin(let bytes):
            kind = .adminReply
            writer.writeBytes(bytes)
        }
        return PeerMessage(kind: kind.rawValue, epoch: epoch, head: ByteBuffer(bytes: writer.bytes), body: body)
    }

    /// Reads a reply.
    ///
    /// Throws the reason if the bytes are no reply.
    package init(_ message: borrowing PeerMessage) throws(RecordError) {
        guard let kind = MessageKind(rawValue: message.kind) else {
            throw .unknownTag(message.kind)
        }
        var reader = message.headReader
        switch kind {
        case .done: self = .done(try reader.read())
        case .registerReply: self = .register(try RegisterReply(from: &reader))
        case .rows: self = .rows(try ScanPage(from: &reader))
        case .blocks:
            let header = try ChunkSliceHeader(from: &reader)
            do throws(BlockError) {
                self = .blocks(try ChunkSlice(header: header, blocks: message.body))
            } catch { throw .invalid("body length") }
        case .description: self = .description(try NodeDescription(from: &reader))
        case .staleLayout: self = .staleLayout(try LayoutRecord(from: &reader))
        case .needLayout: self = .needLayout
        case .failure: self = .failure(try PeerFailure(from: &reader))
        case .digestList:
            self = .digests(try reader.readList(limit: RowDigest.ranges, RowDigest.init(from:)))
        case .ballotPage: self = .ballots(try BallotPage(from: &reader))
        case .equalRows:
            self = .equalRows(
                try reader.readList(limit: BallotPage.rowsMax) { reader throws(RecordError) in
                    try reader.readBool()
                }
            )
        case .changeReply: self = .change(try ChangeReply(from: &reader))
        case .chunkNames: self = .chunkNames(try PeerRequest.names(&reader))
        case .scrubPage: self = .scrubbed(try ScrubbedPage(from: &reader))
        case .composedChunk: self = .composed(try ComposedChunk(from: &reader))
        case .heldRowList:
            self = .heldRows(try reader.readList(limit: HeldRowsRequest.keysMax, ReplicaRow.init(from:)))
        case .installed:
            self = .installed(
                try reader.readList(limit: HeldRowsRequest.keysMax) { reader throws(RecordError) in
                    try reader.readBool()
                }
            )
        case .fenceList: self = .fences(try FencePage(from: &reader))
        case .floorPair: self = .floors(try PartitionFloors(from: &reader))
        case .seenStart: self = .seenStart(try NodeIncarnation(from: &reader))
        case .jointRows:
            var page = try ScanPage(from: &reader)
            page.switchBallot = try Ballot(from: &reader)
            guard page.switchBallot != .zero else { throw .invalid("ballot of the switch") }
            self = .rows(page)
        case .usageList:
            let limit = Limit.partitions * (PeerRequest.usageBucketsMax + 1)
            self = .usage(try reader.readList(limit: limit, Usage.init(from:)))
        case .batchReply:
            self = .batch(
                try reader.readList(limit: RequestBatcher.requestsMax) { reader throws(RecordError) in
                    try reader.readOptional(PeerMessage.init(inBatch:))
                }
            )
        case .redundancyReport: self = .redundancy(try RedundancyReport(from: &reader))
        case .adminReply: self = .admin(try reader.readBytes(limit: PeerRequest.adminBytesMax))
        case .register, .scan, .fence, .writeChunk, .readChunk, .pullChunk, .dropManifest, .pushLayout, .describe,
            .digests, .ballots, .announce, .inFlight, .haveChunks, .listChunks, .dropCopies, .scrubChunks, .heldRows,
            .install, .fences, .raiseFences, .floors, .raiseFloors, .change, .composeChunk, .format, .clock, .idleTime,
            .compareRows, .usage, .batch, .admin, .pullShortChunk, .pullRelayedChunk, .writeChunkAndManifest,
            .relayChunk, .heartbeat, .rebuildChunks, .readChunkForRepair, .writeChunkForRepair, .pullChunkForRepair,
            .redundancy:
            throw .unknownTag(message.kind)
        }
        try reader.finish()
        guard kind == .blocks || message.body.readableBytes == 0 else {
            throw .trailingBytes(message.body.readableBytes)
        }
    }
}

extension PeerMessage {
    /// A reader of a copy of the head.
    var headReader: ByteReader {
        ByteReader(unsafe self.head.withUnsafeReadableBytes { unsafe Array($0) })
    }
}
