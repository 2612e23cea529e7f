package import Register
package import Runtime
package import StoreModel
package import Wire

/// Direct access to the rows and chunks of the local node, for maintenance and for its registers.
///
/// Garbage collection, repair, anti-entropy and layout change recovery read local rows and chunks all the time. Here no
/// message is encoded or decoded; everything else is as for a request of another node: limits on requests and memory,
/// epoch, fences, floors, metrics. ``PeerCaller`` has the same functions for other nodes.
///
/// ``perform(_:under:)`` executes all requests, so that tests can wrap a node. Callers use the typed functions below.
package protocol LocalStorage: Sendable {
    /// The local node.
    var id: NodeID { get }

    /// The format that all members are known to read; never decreases, also across restarts.
    var clusterFormat: ClusterFormat { get }

    /// The codec of the blocks that this node encodes now; every member can read it.
    var blockCodec: BlockCodec { get }

    /// When all rows were last read for damage; nil after a crash, until they are.
    var rowsScrubbed: HybridTime? { get }

    /// The registers whose records this node has failed to decode.
    var suspects: SuspectRecords { get }

    /// What the node's stores lack.
    var condition: StorageCondition { get }

    /// How far away the other members are.
    var roundTrips: RoundTripTimes { get }

    /// What repair keeps across restarts.
    var repairRow: RepairRow { get }

    /// Whether the node's copy of a chunk lies on a disk that is slow, so that others come first.
    func isSlow(_ chunk: ChunkName) async -> Bool

    /// The least generation of a bucket that the local node accepts; 0 without a fence.
    func fence(of bucket: BucketID) -> UInt64

    /// Whether the disks of a replica set allow new data, by the heartbeats of its nodes.
    ///
    /// False if one of them is full, and those that are neither full nor down are no majority.
    func hasRoom(on replicas: [NodeID]) -> Bool

    /// Records durably that all members read this format.
    func raiseClusterFormat(to format: ClusterFormat) async throws(PeerCallError)

    /// Returns the tombstones that were written or listed before the previous call, each once.
    func takeUnsettledTombstones() -> [RowBallot]

    /// Hides tombstones from scans, since a quorum of that layout has accepted their ballots.
    ///
    /// - Returns: the number of rows that still had these ballots.
    func settle(_ tombstones: [RowBallot], under epoch: UInt64) async throws(PeerCallError) -> Int

    /// Executes one request on the local node.
    ///
    /// - Parameters:
    ///   - request: What to do, as another node would request it.
    ///   - epoch: Execute it only under the layout of this epoch; nil stands for the present one.
    /// - Returns: the reply; never a failure, nor a reply about layouts.
    /// - Throws: ``PeerCallError/failure(_:)`` if the node refuses the request or fails; ``PeerCallError/staleLayout``
    ///   if it acts by another layout, or has none yet.
    func perform(_ request: PeerRequest, under epoch: UInt64?) async throws(PeerCallError) -> PeerReply

    /// Executes a register request without blocking: a read or a prepare whose row is in memory.
    ///
    /// - Returns: nil, with nothing executed, if the request needs ``perform(_:under:)``.
    func tryExecute(_ request: RegisterRequest, on key: RegisterKey, under epoch: UInt64) -> RegisterReply?
}

// MARK: - Rows

extension LocalStorage {
    /// One page of rows.
    package func scan(_ request: ScanRequest) async throws(PeerCallError) -> ScanPage {
        try await self.reply(to: .scan(request)) { reply in
            if case .rows(let page) = reply { page } else { nil }
        }
    }

    /// Executes a register request on the local replica.
    package func register(
        _ key: RegisterKey,
        _ request: RegisterRequest,
        under epoch: UInt64? = nil
    ) async throws(PeerCallError) -> RegisterReply {
        try await self.reply(to: .register(key, request), under: epoch) { reply in
            if case .register(let reply) = reply { reply } else { nil }
        }
    }

    /// The digests of a partition's ranges; nil requests one sum for each partition.
    package func digests(of partition: PartitionID?) async throws(PeerCallError) -> [RowDigest] {
        try await self.reply(to: .digests(partition)) { reply in
            if case .digests(let digests) = reply { digests } else { nil }
        }
    }

    /// One page of rows with the ballots that the local replica has accepted.
    package func ballots(_ request: BallotRequest) async throws(PeerCallError) -> BallotPage {
        try await self.reply(to: .ballots(request)) { reply in
            if case .ballots(let page) = reply { page } else { nil }
        }
    }

    /// The floors of a partition: low-water marks of promises.
    package func floors(
        of partition: PartitionID,
        under epoch: UInt64? = nil
    ) async throws(PeerCallError) -> PartitionFloors {
        try await self.reply(to: .floors(partition), under: epoch) { reply in
            if case .floors(let floors) = reply { floors } else { nil }
        }
    }

    /// Raises the floors of a partition, durably; lower ones change nothing.
    package func raiseFloors(
        of partition: PartitionID,
        to floors: PartitionFloors,
        under epoch: UInt64? = nil
    ) async throws(PeerCallError) {
        _ = try await self.count(.raiseFloors(partition, floors), under: epoch)
    }

    /// Makes a newer layout durable and switches to it; the present one changes nothing.
    ///
    /// - Throws: ``PeerCallError/staleLayout`` if the node has a newer one.
    package func adopt(_ layout: LayoutRecord) async throws(PeerCallError) {
        _ = try await self.count(.pushLayout(layout))
    }
}

// MARK: - Chunks

extension LocalStorage {
    /// The next chunks in order of name, at most `limit`; fewer only if there are no more.
    ///
    /// - Precondition: `limit` is 1 to ``Limit/chunkNames``.
    package func chunkNames(after: ChunkName?, limit: Int = Limit.chunkNames) async throws(PeerCallError) -> [ChunkName]
    {
        precondition((1...Limit.chunkNames).contains(limit))
        return try await self.chunkNames(.listChunks(after: after, limit: limit))
    }

    /// Those of the chunks that the node does not have, by its index alone.
    ///
    /// At most ``Limit/chunkNames``; more are refused.
    package func missingChunks(among names: [ChunkName]) async throws(PeerCallError) -> [ChunkName] {
        try Self.check(names.count, limit: Limit.chunkNames)
        return try await self.chunkNames(.haveChunks(names))
    }

    /// Deletes the node's copies of some chunks.
    ///
    /// At most ``Limit/chunkNames``; more are refused.
    ///
    /// - Returns: the number of chunks deleted.
    package func deleteCopies(of names: [ChunkName]) async throws(PeerCallError) -> Int {
        try Self.check(names.count, limit: Limit.chunkNames)
        return try await self.count(.dropCopies(names))
    }

    /// Deletes all chunks of a manifest that are in none of the runs.
    ///
    /// At most ``Limit/segmentRuns`` runs; more are refused.
    ///
    /// - Returns: the number of chunks deleted.
    package func deleteChunks(of manifest: ManifestID, keeping runs: [SegmentRun]) async throws(PeerCallError) -> Int {
        try Self.check(runs.count, limit: Limit.segmentRuns)
        return try await self.count(.dropManifest(manifest, keeping: runs))
    }

    /// Verifies the next chunks of the scrub.
    package func scrubChunks(_ request: ScrubRequest) async throws(PeerCallError) -> ScrubbedPage {
        try await self.reply(to: .scrubChunks(request)) { reply in
            if case .scrubbed(let page) = reply { page } else { nil }
        }
    }
}

// MARK: - Replies

extension LocalStorage {
    private func chunkNames(_ request: PeerRequest) async throws(PeerCallError) -> [ChunkName] {
        try await self.reply(to: request) { reply in
            if case .chunkNames(let names) = reply { names } else { nil }
        }
    }

    /// The number of ``PeerReply/done(_:)``.
    private func count(_ request: PeerRequest, under epoch: UInt64? = nil) async throws(PeerCallError) -> Int {
        try await self.reply(to: request, under: epoch) { reply in
            if case .done(let count) = reply { Int(clamping: count) } else { nil }
        }
    }

    private func reply<Value>(
        to request: PeerRequest,
        under epoch: UInt64? = nil,
        _ content: (PeerReply) -> Value?
    ) async throws(PeerCallError) -> Value {
        let reply = try await self.perform(request, under: epoch)
        guard let value = content(reply) else {
            throw .invalid(.invalid("reply to \(request.kind)"))
        }
        return value
    }

    /// The bounds that a message has; decoding enforces them for other nodes.
    private static func check(_ count: Int, limit: Int) throws(PeerCallError) {
        guard count <= limit else { throw .invalid(.tooMany(count: count, limit: limit)) }
    }
}
