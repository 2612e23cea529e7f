/// Kinds of messages: requests and, from 64, replies.
///
/// Comments have the content of a request and of its reply. Formats: docs/protocol/messages.md.
package enum MessageKind: UInt8, Hashable, Sendable, CaseIterable {
    /// RegisterRequest → RegisterReply.
    case register = 1
    /// Which of the node's rows, after a marker → rows.
    case scan = 2
    /// A bucket's new generation → done.
    case fence = 3
    /// A chunk as stored, in the body → done.
    case writeChunk = 4
    /// A chunk name and a range of its blocks → those blocks as stored, in the body.
    case readChunk = 5
    /// Names of source and target and the nodes that have the source → done.
    case pullChunk = 6
    /// A manifest whose chunks are to be deleted, and runs of those that stay → done.
    case dropManifest = 7
    /// The sender's layout → done.
    case pushLayout = 8
    /// Nothing → name, zone, capacity and address of the node, and its layout.
    case describe = 9
    /// A partition, or none for one digest of each → digests.
    case digests = 10
    /// Ranges of a partition → the ballots of their rows.
    case ballots = 11
    /// The sender's incarnation → done.
    case announce = 12
    /// A version or a manifest → whether the node's coordinator has it in flight.
    case inFlight = 13
    /// Names of chunks → those that the node does not have.
    case haveChunks = 14
    /// A chunk name, and how many → the names of the chunks after it.
    case listChunks = 15
    /// Names of chunks whose copies are to be deleted → done.
    case dropCopies = 16
    /// Bytes to verify from where the last such request ended → scrubPage.
    case scrubChunks = 17
    /// Names of a target and of pieces of chunks, and the nodes that have those → composedChunk.
    case composeChunk = 19
    /// Keys of rows → these rows with their promises.
    case heldRows = 20
    /// Rows of the old replicas → whether each is there now.
    case install = 21
    /// A bucket → the fences of the buckets after it.
    case fences = 22
    /// Fences of other nodes → done.
    case raiseFences = 23
    /// A partition → its floors.
    case floors = 24
    /// A partition and its floors on other nodes → done.
    case raiseFloors = 25
    /// A stripe, the chunks that nodes lack, and the nodes that have others → done.
    case rebuildChunks = 28
    /// Keys of rows with ballots → whether the node has accepted each at that very ballot.
    case compareRows = 30
    /// Nothing → the cluster formats that the node reads and writes.
    case format = 31
    /// Nothing → the node's wall clock.
    case clock = 32
    /// Buckets → the sizes of their rows on the node.
    case usage = 33
    /// Requests of the kinds `register` and `dropManifest` → their replies.
    case batch = 34
    /// A request of an operator, in JSON → its reply.
    case admin = 35
    /// Like `pullChunk`, for a chunk that needs little memory.
    case pullShortChunk = 36
    /// Like `writeChunk`, with the first value of the chunk's manifest → whether that is accepted.
    case writeChunkAndManifest = 37
    /// What the sender has synced, and whether its disk is full → done.
    case heartbeat = 38
    /// Nothing → the time since the node's coordinator has got a request of a client.
    case idleTime = 39
    /// The lost disks that the sender knows of → redundancyReport.
    case redundancy = 40
    /// Like `writeChunk`, with the number of nodes that are about to pull the chunk → done.
    case relayChunk = 41
    /// Like `pullChunk`, for a chunk that a relay has just stored.
    case pullRelayedChunk = 42
    /// Like `readChunk`, `writeChunk` and `pullChunk`, at the I/O priority of repair.
    case readChunkForRepair = 43
    case writeChunkForRepair = 44
    case pullChunkForRepair = 45
    /// A forwarded change of a register → changeReply.
    case change = 18

    // Replies.
    case done = 64
    case registerReply = 65
    case rows = 66
    case blocks = 67
    case description = 68
    /// The sender's layout is older than this one, the node's.
    case staleLayout = 69
    /// The sender's layout is newer than the node's: push it and repeat the request.
    case needLayout = 70
    /// The request was not executed: code and text.
    case failure = 71
    case digestList = 72
    case ballotPage = 73
    case chunkNames = 74
    case scrubPage = 75
    /// Bytes moved, and the MD5 of a chunk.
    case composedChunk = 77
    case heldRowList = 80
    case installed = 81
    case fenceList = 82
    case floorPair = 83
    case seenStart = 84
    case equalRows = 87
    case usageList = 88
    case batchReply = 89
    case adminReply = 90
    /// Like `rows`, under a joint layout.
    case jointRows = 91
    case redundancyReport = 92
    case changeReply = 76
}
