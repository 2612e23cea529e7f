package import Placement
package import Register
package import Runtime
package import StoreModel
package import Wire

/// One function for each kind of request, which returns the reply that belongs to it.
///
/// The epoch and the timeout are those of ``PeerCaller/request(_:_:_:_:after:_:)``; a reply of another kind is
/// ``PeerCallError/invalid(_:)``. Bytes and bounds: docs/protocol/messages.md.
extension PeerCaller {
    /// For requests that are answered by ``PeerReply/done(_:)``.
    @discardableResult
    private func execute(
        _ request: PeerRequest,
        node: NodeID,
        under epoch: UInt64?,
        within timeout: Duration
    ) async throws(PeerCallError) -> UInt64 {
        try await self.request(request, node, epoch, timeout) {
            if case .done(let number) = $0 { number } else { nil }
        }
    }
}

// MARK: - Nodes and layouts

extension PeerCaller {
    /// Describes a node; any node that is up answers.
    package func describe(_ node: NodeID, within timeout: Duration) async throws(PeerCallError) -> NodeDescription {
        try await self.request(.describe, node, nil, timeout) {
            if case .description(let description) = $0 { description } else { nil }
        }
    }

    /// The newest cluster format that a node reads, and the one that it knows all members to read.
    package func formats(
        of node: NodeID,
        within timeout: Duration
    ) async throws(PeerCallError) -> (newest: ClusterFormat, cluster: ClusterFormat) {
        let number = try await self.execute(.format, node: node, under: nil, within: timeout)
        return (ClusterFormat(UInt8(number & 0xFF)), ClusterFormat(UInt8(clamping: number >> 8)))
    }

    /// A node's wall clock, in microseconds since 1970.
    package func clock(of node: NodeID, within timeout: Duration) async throws(PeerCallError) -> UInt64 {
        try await self.execute(.clock, node: node, under: nil, within: timeout)
    }

    /// The time since a node has got a request of a client.
    package func idleTime(of node: NodeID, within timeout: Duration) async throws(PeerCallError) -> Duration {
        .microseconds(try await self.execute(.idleTime, node: node, under: nil, within: timeout))
    }

    /// The sizes of the node's rows: see ``PeerReply/usage(_:)``.
    package func usage(
        of buckets: [BucketID],
        on node: NodeID,
        under epoch: UInt64,
        within timeout: Duration
    ) async throws(PeerCallError) -> [Usage] {
        try await self.request(.usage(buckets), node, epoch, timeout) {
            if case .usage(let sizes) = $0 { sizes } else { nil }
        }
    }

    /// Relays a request of an operator, and returns its reply.
    package func relay(
        _ request: [UInt8],
        to node: NodeID,
        within timeout: Duration
    ) async throws(PeerCallError) -> [UInt8] {
        try await self.request(.admin(request), node, nil, timeout) {
            if case .admin(let reply) = $0 { reply } else { nil }
        }
    }

    /// Returns once the node has made the layout, or a newer one, durable.
    package func pushLayout(
        _ layout: LayoutRecord,
        on node: NodeID,
        within timeout: Duration
    ) async throws(PeerCallError) {
        try await self.execute(.pushLayout(layout), node: node, under: nil, within: timeout)
    }

    /// Announces the start of the local node, which says that it comes after `previous`.
    ///
    /// - Returns: nil if the node has recorded it; otherwise the newest start that it has seen.
    package func announce(
        _ start: NodeIncarnation,
        after previous: NodeIncarnation?,
        on node: NodeID,
        within timeout: Duration
    ) async throws(PeerCallError) -> NodeIncarnation? {
        try await self.request(.announce(start, after: previous), node, nil, timeout) {
            switch $0 {
            case .done: .some(nil)
            case .seenStart(let seen): seen
            default: nil
            }
        }
    }

    /// Sends a heartbeat; returns once the node has stored its mark.
    package func send(_ heartbeat: Heartbeat, to node: NodeID, within timeout: Duration) async throws(PeerCallError) {
        try await self.execute(.heartbeat(heartbeat), node: node, under: nil, within: timeout)
    }

    /// Whether the node's coordinator has the operation in flight.
    package func isInFlight(
        _ operation: InFlightOperation,
        on node: NodeID,
        within timeout: Duration
    ) async throws(PeerCallError) -> Bool {
        try await self.execute(.inFlight(operation), node: node, under: nil, within: timeout) == 1
    }
}

// MARK: - Registers and rows

extension PeerCaller {
    /// Sends one request to a replica of a register.
    package func register(
        _ key: RegisterKey,
        _ request: RegisterRequest,
        on node: NodeID,
        under epoch: UInt64? = nil,
        within timeout: Duration,
        after first: CallResult? = nil
    ) async throws(PeerCallError) -> RegisterReply {
        try await self.request(.register(key, request), node, epoch, timeout, after: first) {
            if case .register(let reply) = $0 { reply } else { nil }
        }
    }

    /// Forwards a change of a register to the node, which proposes it in the local node's place.
    package func change(
        _ request: ChangeRequest,
        on node: NodeID,
        within timeout: Duration
    ) async throws(PeerCallError) -> ChangeReply {
        try await self.request(.change(request), node, nil, timeout) {
            if case .change(let reply) = $0 { reply } else { nil }
        }
    }

    package func rows(
        _ scan: ScanRequest,
        on node: NodeID,
        under epoch: UInt64? = nil,
        within timeout: Duration
    ) async throws(PeerCallError) -> ScanPage {
        try await self.request(.scan(scan), node, epoch, timeout) {
            if case .rows(let page) = $0 { page } else { nil }
        }
    }

    /// The digests of a partition's ranges, in order; one for each partition if it is nil.
    package func digests(
        of partition: PartitionID?,
        on node: NodeID,
        under epoch: UInt64? = nil,
        within timeout: Duration
    ) async throws(PeerCallError) -> [RowDigest] {
        try await self.request(.digests(partition), node, epoch, timeout) {
            if case .digests(let digests) = $0 { digests } else { nil }
        }
    }

    package func ballots(
        _ request: BallotRequest,
        on node: NodeID,
        under epoch: UInt64? = nil,
        within timeout: Duration
    ) async throws(PeerCallError) -> BallotPage {
        try await self.request(.ballots(request), node, epoch, timeout) {
            if case .ballots(let page) = $0 { page } else { nil }
        }
    }

    /// For each row, whether a replica has accepted that very ballot.
    package func compare(
        _ rows: [RowBallot],
        on node: NodeID,
        under epoch: UInt64,
        within timeout: Duration
    ) async throws(PeerCallError) -> [Bool] {
        try await self.request(.compareRows(rows), node, epoch, timeout) {
            if case .equalRows(let equal) = $0, equal.count == rows.count { equal } else { nil }
        }
    }
}

// MARK: - Partition migration

extension PeerCaller {
    /// For the first of the keys, in their order: at least one, as many as a page takes.
    package func heldRows(
        _ request: HeldRowsRequest,
        on node: NodeID,
        under epoch: UInt64? = nil,
        within timeout: Duration
    ) async throws(PeerCallError) -> [ReplicaRow] {
        try await self.request(.heldRows(request), node, epoch, timeout) {
            if case .heldRows(let rows) = $0 { rows } else { nil }
        }
    }

    /// For each row, in order, whether the node has it now.
    package func install(
        _ request: InstallRequest,
        on node: NodeID,
        under epoch: UInt64? = nil,
        within timeout: Duration
    ) async throws(PeerCallError) -> [Bool] {
        try await self.request(.install(request), node, epoch, timeout) {
            if case .installed(let outcomes) = $0 { outcomes } else { nil }
        }
    }

    /// Fences of the buckets behind `bucket`.
    package func fences(
        after bucket: BucketID?,
        on node: NodeID,
        under epoch: UInt64? = nil,
        within timeout: Duration
    ) async throws(PeerCallError) -> FencePage {
        try await self.request(.fences(after: bucket), node, epoch, timeout) {
            if case .fences(let page) = $0 { page } else { nil }
        }
    }

    /// Has the node refuse accepts of the bucket's objects with a lower generation from now on.
    package func raiseFence(
        of bucket: BucketID,
        to generation: UInt64,
        on node: NodeID,
        under epoch: UInt64? = nil,
        within timeout: Duration
    ) async throws(PeerCallError) {
        try await self.execute(.fence(bucket, generation: generation), node: node, under: epoch, within: timeout)
    }

    /// At most ``FencePage/fencesMax``.
    package func raiseFences(
        _ fences: [BucketFence],
        on node: NodeID,
        under epoch: UInt64? = nil,
        within timeout: Duration
    ) async throws(PeerCallError) {
        try await self.execute(.raiseFences(fences), node: node, under: epoch, within: timeout)
    }

    package func floors(
        of partition: PartitionID,
        on node: NodeID,
        under epoch: UInt64? = nil,
        within timeout: Duration
    ) async throws(PeerCallError) -> PartitionFloors {
        try await self.request(.floors(partition), node, epoch, timeout) {
            if case .floors(let floors) = $0 { floors } else { nil }
        }
    }

    package func raiseFloors(
        of partition: PartitionID,
        to floors: PartitionFloors,
        on node: NodeID,
        under epoch: UInt64? = nil,
        within timeout: Duration
    ) async throws(PeerCallError) {
        try await self.execute(.raiseFloors(partition, floors), node: node, under: epoch, within: timeout)
    }
}

// MARK: - Chunks

extension PeerCaller {
    /// Returns once the chunk is durable.
    package func writeChunk(
        _ chunk: StoredChunk,
        as name: ChunkName,
        isRepair: Bool = false,
        on node: NodeID,
        within timeout: Duration
    ) async throws(PeerCallError) {
        let request = PeerRequest.writeChunk(name, chunk, isRepair: isRepair)
        try await self.execute(request, node: node, under: nil, within: timeout)
    }

    /// Like ``writeChunk(_:as:on:within:)``, with the accept that creates the chunk's manifest.
    ///
    /// - Returns: whether the node has accepted `manifest`, durably.
    package func writeChunk(
        _ chunk: StoredChunk,
        as name: ChunkName,
        creating manifest: RegisterValue,
        on node: NodeID,
        under epoch: UInt64,
        within timeout: Duration
    ) async throws(PeerCallError) -> Bool {
        try await self.execute(.writeChunkAndManifest(name, chunk, manifest), node: node, under: epoch, within: timeout)
            == 1
    }

    /// Like ``writeChunk(_:as:on:within:)``, for a chunk that other nodes pull from there next.
    package func relayChunk(
        _ chunk: StoredChunk,
        as name: ChunkName,
        forPulls pulls: Int,
        on node: NodeID,
        within timeout: Duration
    ) async throws(PeerCallError) {
        let request = PeerRequest.relayChunk(name, chunk, pulls: UInt8(clamping: pulls))
        try await self.execute(request, node: node, under: nil, within: timeout)
    }

    /// Some blocks of a chunk, all if `blocks` is nil.
    ///
    /// With `isShort` only ``PullRequest/shortBytes`` are reserved ahead for the reply.
    package func readChunk(
        _ name: ChunkName,
        blocks: Range<Int>? = nil,
        isShort: Bool = false,
        isRepair: Bool = false,
        on node: NodeID,
        within timeout: Duration
    ) async throws(PeerCallError) -> ChunkSlice {
        let count = isShort ? PullRequest.shortBytes / Limit.blockBytes : Limit.chunkBlocks
        // No stored block is longer than its content, and its entry has fewer than 64 bytes.
        let bytes = (blocks?.count ?? count) * (Limit.blockBytes + 64)
        let request = PeerRequest.readChunk(name, blocks: blocks, isRepair: isRepair)
        return try await self.request(request, node, nil, timeout, expectedReplyBytes: bytes) {
            if case .blocks(let slice) = $0 { slice } else { nil }
        }
    }

    /// Has the node copy a chunk from others, under another name if need be.
    ///
    /// - Returns: the stored bytes that travelled; 0 if the node had the chunk.
    @discardableResult
    package func pullChunk(
        _ request: PullRequest,
        on node: NodeID,
        within timeout: Duration
    ) async throws(PeerCallError) -> UInt64 {
        try await self.execute(.pullChunk(request), node: node, under: nil, within: timeout)
    }

    package func composeChunk(
        _ request: ComposeRequest,
        on node: NodeID,
        within timeout: Duration
    ) async throws(PeerCallError) -> ComposedChunk {
        try await self.request(.composeChunk(request), node, nil, timeout) {
            if case .composed(let chunk) = $0 { chunk } else { nil }
        }
    }

    /// Has the node reconstruct chunks of a stripe; they are durable at their nodes on return.
    ///
    /// - Returns: the stored bytes that travelled.
    package func rebuildChunks(
        _ request: RebuildRequest,
        on node: NodeID,
        within timeout: Duration
    ) async throws(PeerCallError) -> UInt64 {
        try await self.execute(.rebuildChunks(request), node: node, under: nil, within: timeout)
    }

    /// The node's part of the answer to what may fail.
    package func redundancy(
        _ request: RedundancyRequest,
        of node: NodeID,
        within timeout: Duration
    ) async throws(PeerCallError) -> RedundancyReport {
        try await self.request(.redundancy(request), node, nil, timeout) {
            if case .redundancy(let report) = $0 { report } else { nil }
        }
    }

    /// Deletes the chunks of a manifest that are in none of the runs.
    ///
    /// - Returns: how many the node had.
    @discardableResult
    package func deleteChunks(
        of manifest: ManifestID,
        keeping runs: [SegmentRun] = [],
        on node: NodeID,
        within timeout: Duration
    ) async throws(PeerCallError) -> UInt64 {
        try await self.execute(.dropManifest(manifest, keeping: runs), node: node, under: nil, within: timeout)
    }

    /// Deletes the node's copies of these chunks, at most ``Limit/chunkNames``.
    ///
    /// - Returns: how many the node had.
    @discardableResult
    package func deleteCopies(
        of chunks: [ChunkName],
        on node: NodeID,
        within timeout: Duration
    ) async throws(PeerCallError) -> UInt64 {
        try await self.execute(.dropCopies(chunks), node: node, under: nil, within: timeout)
    }

    /// Those of the chunks that the node's index does not have; at most ``Limit/chunkNames``.
    package func missingChunks(
        among chunks: [ChunkName],
        on node: NodeID,
        within timeout: Duration
    ) async throws(PeerCallError) -> [ChunkName] {
        try await self.request(.haveChunks(chunks), node, nil, timeout) {
            if case .chunkNames(let names) = $0 { names } else { nil }
        }
    }

    /// The next chunks of the node, in order of name; fewer than the limit are the last.
    package func chunkNames(
        after chunk: ChunkName?,
        limit: Int = Limit.chunkNames,
        on node: NodeID,
        within timeout: Duration
    ) async throws(PeerCallError) -> [ChunkName] {
        try await self.request(.listChunks(after: chunk, limit: limit), node, nil, timeout) {
            if case .chunkNames(let names) = $0 { names } else { nil }
        }
    }

    /// Has the local node read and verify its next chunks; other nodes refuse it.
    package func scrubChunks(
        _ request: ScrubRequest,
        within timeout: Duration
    ) async throws(PeerCallError) -> ScrubbedPage {
        try await self.request(.scrubChunks(request), self.own, nil, timeout) {
            if case .scrubbed(let page) = $0 { page } else { nil }
        }
    }
}
