import StoreModel

/// In-memory copy of the node's own state.
struct NodeState: Sendable {
    var layout: LayoutRecord?
    /// The epoch under which requests are executed: that of ``layout``, or the next one while that is being made
    /// durable.
    var epoch: UInt64 = 0
    /// See ``MetadataStore/switchBallot``.
    var switchBallot = Ballot.zero
    var format = ClusterFormat.first
    /// When all rows were last read for damage.
    var scrubbed: HybridTime?
    /// Whether writes are refused, because a checkpoint describes the rows.
    var isClosed = false
    /// Partitions that the node has joined without their floors so far.
    var joining: Set<PartitionID> = []
    /// The least generation that accepts must carry, by bucket; 16 bytes for each bucket ever deleted.
    private(set) var fences: [BucketID: UInt64] = [:]

    /// Low-water marks left by erased tombstones; 20 bytes for each partition and sort of register.
    private(set) var floors: [FloorDomain: Ballot] = [:]
    /// No promise of this node has reached this round.
    private(set) var ceiling = PromiseCeiling(round: 0)
    /// The newest mark seen of each other node, at most ``Limit/nodes``.
    private(set) var starts: [NodeID: NodeProgress] = [:]
    /// The last write of rows that is known to be synced.
    var syncedSequence: UInt64 = 0
    /// The newest incarnations of this node.
    var history = IncarnationHistory()
    /// Keys of damaged rows that have not been repaired yet, at most ``damagedMax``.
    private(set) var damaged: Set<[UInt8]> = []

    /// Bound of ``damaged``; further rows are found again when they are read.
    static let damagedMax = 1_000

    /// Records an accept of a value that may not be chosen, before its row is written.
    mutating func recordAccept(at ballot: Ballot, of key: RegisterKey) {
        // Manifests are not listed, and their ballots do not follow the clock.
        if case .manifest = key { return }
        self.switchBallot = min(self.switchBallot, ballot)
    }

    /// Raises a floor; a lower ballot changes nothing.
    mutating func raiseFloor(of domain: FloorDomain, to ballot: Ballot) {
        self.floors[domain] = max(self.floors[domain] ?? .zero, ballot)
    }

    mutating func raiseCeiling(to ceiling: PromiseCeiling) {
        self.ceiling = PromiseCeiling(round: max(self.ceiling.round, ceiling.round))
    }

    mutating func observe(_ progress: NodeProgress, of node: NodeID) {
        self.starts[node] = progress
    }

    /// - Returns: true if the row was not known to be damaged.
    mutating func recordDamage(of row: [UInt8]) -> Bool {
        guard self.damaged.count < Self.damagedMax else { return false }
        return self.damaged.insert(row).inserted
    }

    /// - Returns: true if the row was known to be damaged.
    mutating func clearDamage(of row: [UInt8]) -> Bool { self.damaged.remove(row) != nil }

    /// Raises a fence; a lower generation changes nothing.
    mutating func raiseFence(of bucket: BucketID, to generation: UInt64) {
        self.fences[bucket] = max(self.fences[bucket] ?? 0, generation)
    }
}

/// The value of a fence's row.
struct Fence: Hashable, Sendable, BinaryRecord {
    let generation: UInt64

    init(generation: UInt64) { self.generation = generation }

    init(from reader: inout ByteReader) throws(RecordError) {
        self.generation = try reader.read()
    }

    func encode(into writer: inout ByteWriter) { writer.write(self.generation) }
}

/// The registers that share a floor: the manifests of a partition, or its other registers.
///
///     partition u16 | u8, 1 for manifests
///
/// Rounds of manifests do not follow the clock: the floor of objects would prevent the creation of most of them.
/// Source: docs/protocol/registers.md, "Erasing tombstones".
struct FloorDomain: Hashable, Sendable, BinaryRecord {
    let partition: PartitionID
    let isManifests: Bool

    init(_ partition: PartitionID, isManifests: Bool) {
        self.partition = partition
        self.isManifests = isManifests
    }

    init(_ key: RegisterKey) {
        self.partition = key.partition
        if case .manifest = key { self.isManifests = true } else { self.isManifests = false }
    }

    init(from reader: inout ByteReader) throws(RecordError) {
        self.partition = try PartitionID(from: &reader)
        self.isManifests = try reader.readBool()
    }

    func encode(into writer: inout ByteWriter) {
        self.partition.encode(into: &writer)
        writer.write(self.isManifests)
    }
}

/// Ceiling of promises: a round that no promise of this node has reached.
///
///     round u64
///
/// Promises that are not on disk lie below it: those in memory before a restart, and that of a damaged row. Rounds are
/// microseconds of the clock, so a step of one second has the ceiling written about once a second, in the batch of the
/// promise that reaches it. With a longer step a restarted replica would refuse new ballots, which follow the clock,
/// for longer.
struct PromiseCeiling: Hashable, Sendable, BinaryRecord {
    /// Rounds between a promise and the new ceiling that it needs.
    static let step: UInt64 = 1_000_000

    let round: UInt64

    init(round: UInt64) { self.round = round }

    /// The ceiling for a promise of that round.
    init(above round: UInt64, step: UInt64 = Self.step) { self.init(round: round + step) }

    /// The lowest ballot of the ceiling's round: higher than every promise.
    var ballot: Ballot {
        let round = min(self.round, Ballot.highestRound)
        return round == 0 ? .zero : Ballot(round: round, node: 0, incarnation: 0, sequence: 0)
    }

    init(from reader: inout ByteReader) throws(RecordError) {
        self.round = try reader.read()
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(self.round)
    }
}
