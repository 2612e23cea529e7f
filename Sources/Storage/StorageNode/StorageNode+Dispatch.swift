import ChunkStore
import MetadataStore
import NIOCore
import PeerProtocol
import Placement
import Register
import Runtime
import StoreModel
import Wire

extension StorageNode {
    /// Executes a request whose sender acts under the same layout as the node.
    func dispatch(_ request: PeerRequest, under epoch: UInt64, from node: NodeID) async throws(PeerFailure) -> PeerReply
    {
        switch request {
        case .register(let key, let request):
            return try await self.registerReply(key, request: request, under: epoch)
        case .scan(let request) where request.subject == .chunkManifests:
            return try await self.chunkManifestReply(request)
        case .scan(let request): return try await self.scanReply(request)
        case .fence(let bucket, let generation):
            let fence = BucketFence(bucket: bucket, generation: generation)
            return try await self.raise([fence], under: epoch)
        case .heldRows(let request): return try await self.heldRows(request)
        case .install(let request): return try await self.install(request, under: epoch)
        case .fences(let bucket): return self.fences(after: bucket)
        case .raiseFences(let fences): return try await self.raise(fences, under: epoch)
        case .floors(let partition): return .floors(self.rows.floors(of: partition))
        case .raiseFloors(let partition, let floors):
            if floors.isComplete {
                try await self.fences.ensureFences(of: self, for: partition, under: epoch)
            }
            try await self.onRows { () async throws(MetadataError) in
                try await self.rows.raise(floors, of: partition)
            }
            return .done(0)
        case .writeChunk(let name, let chunk, let isRepair):
            // Clients often read back through the node that they wrote through, which prefers its local copy. So only
            // the coordinator's copy of a long chunk stays in the page cache. A coded data chunk has no other copy, and
            // parity is rarely read.
            let isRead = name.coded == nil ? node == self.id : !name.isParity
            let cache: CacheUse = isRead && !isRepair ? .kept : .passing
            try await onChunks { () async throws(ChunkStoreError) in
                try await self.chunks.write(name, chunk, cache, priority: isRepair ? .repair : .client)
            }
            self.instruments.written(storedBytes: chunk.blocks.readableBytes)
            return .done(0)
        case .relayChunk(let name, let chunk, let pulls):
            await self.environment.failpoint(.relay)
            let reply = try await self.dispatch(.writeChunk(name, chunk), under: epoch, from: node)
            self.relayed.keep(chunk, as: name, forPulls: Int(pulls))
            await self.environment.failpoint(.relay)
            return reply
        case .writeChunkAndManifest(let name, let chunk, let manifest):
            let isAccepted = try await self.write(chunk, as: name, creating: manifest, under: epoch)
            self.instruments.written(storedBytes: chunk.blocks.readableBytes)
            return .done(isAccepted ? 1 : 0)
        case .readChunk(let name, let blocks, let isRepair):
            let slice: ChunkSlice
            if blocks == nil, let chunk = self.relayed.take(name) {
                await self.environment.failpoint(.relay)
                slice = chunk.whole
            } else {
                slice = try await self.reader.read(name, blocks: blocks, priority: isRepair ? .repair : .client)
            }
            self.instruments.served(storedBytes: slice.blocks.readableBytes)
            return .blocks(slice)
        case .pullChunk(let request): return .done(try await self.puller.pull(request))
        case .composeChunk(let request):
            return .composed(try await self.puller.compose(request))
        case .rebuildChunks(let request): return .done(try await self.puller.rebuild(request))
        case .redundancy(let request):
            guard let handler = self.changeHandler else {
                throw PeerFailure(.unconfirmed, "the node is starting")
            }
            return .redundancy(handler.answer(request))
        case .dropManifest(let manifest, let kept):
            let dropped = try await onChunks { () async throws(ChunkStoreError) in
                try await self.chunks.drop(manifest, keeping: kept)
            }
            self.compactSparseVolumes()
            return .done(UInt64(dropped))
        case .haveChunks, .listChunks, .dropCopies, .scrubChunks:
            return try await self.dispatchChunks(request, from: node)
        case .pushLayout(let layout): return try await self.switchLayout(to: layout)
        case .digests(let partition): return try await self.digestReply(partition)
        case .ballots(let request): return try await self.ballotReply(request)
        case .compareRows(let rows): return try await self.comparisonReply(rows)
        case .announce(let start, let previous):
            return try await self.observe(start, after: previous, of: node)
        case .heartbeat(let heartbeat):
            return try await self.heartbeats.receive(heartbeat, from: node)
        case .inFlight(let inFlightOperation):
            return .done(self.inFlightOperations.contains(inFlightOperation) ? 1 : 0)
        case .usage(let buckets): return try await self.usageReply(buckets)
        case .change, .batch, .admin:
            throw PeerFailure(.badRequest, "not a request for the storage node")
        case .format:
            return .done(UInt64(self.clusterFormat.number) << 8 | UInt64(self.settings.rows.newestFormat.number))
        case .clock: return .done(self.environment.time.wallMicroseconds)
        case .idleTime:
            return .done(self.inFlightOperations.idleTime(at: self.environment.time.now).wholeMicroseconds)
        case .describe:
            let layout = self.layouts.layout?.record
            return .description(NodeDescription(node: self.description, layout: layout))
        }
    }

    /// Executes a register request as a replica.
    ///
    /// Every node is a replica of the layout's own register, so that the first layout can be chosen before there is
    /// one.
    private func registerReply(
        _ key: RegisterKey,
        request: RegisterRequest,
        under epoch: UInt64
    ) async throws(PeerFailure) -> PeerReply {
        if key != .layout { try self.checkReplica(of: key.partition) }
        if case .accept(_, _, ..<UInt64.max, _) = request, key.bucket != nil {
            try await self.fences.ensureFences(of: self, for: key.partition, under: epoch)
        }
        let answer = try await self.onRows { () async throws(MetadataError) in
            try await self.rows.execute(request, on: key, under: epoch)
        }
        await self.heartbeats.measureSpaceIfDue()
        switch answer {
        case .reply(let reply): return .register(reply)
        case .otherLayout: return await self.afterSwitch()
        case .awaitsFloor:
            throw PeerFailure(.notAReplica, "joining partition \(key.partition)")
        }
    }

    func checkReplica(of partition: PartitionID) throws(PeerFailure) {
        let replicas = self.layouts.layout?.replicaSet(of: partition) ?? []
        guard replicas.contains(self.id) else {
            throw PeerFailure(.notAReplica, "partition \(partition)")
        }
    }

    private func scanReply(_ request: ScanRequest) async throws(PeerFailure) -> PeerReply {
        guard let layout = self.layouts.layout else { return .needLayout }
        var page = try await self.onRows { () async throws(MetadataError) in
            if request.subject == .damaged(all: true),
                let page = try await self.rowCounter.scrubPage(after: request.after)
            {
                return page
            }
            var scan = RowScan(self.rows, local: LocalPartitions(layout, of: self.id), request)
            let page = try await scan.run()
            if request.subject.isListing { self.instruments.scanned(rows: scan.visited) }
            return page
        }
        // Read the ballot after the rows, because an accept lowers it before writing its row.
        page.switchBallot = self.rows.switchBallot
        return .rows(page)
    }

    /// Manifests of the node's chunks.
    private func chunkManifestReply(_ request: ScanRequest) async throws(PeerFailure) -> PeerReply {
        var after: ManifestID?
        if let marker = request.after {
            do throws(RecordError) { after = try ManifestID(decoding: marker) } catch {
                throw PeerFailure(.badRequest, "\(error)")
            }
        }
        let start = after
        let manifests = try await onChunks { () async throws(ChunkStoreError) in
            try await self.chunks.manifests(after: start, limit: request.limit)
        }
        let rows = manifests.map {
            ScannedRow(key: .manifest($0), accepted: .zero, content: .live([]))
        }
        let isFull = rows.count == request.limit
        return .rows(ScanPage(rows: rows, next: isFull ? manifests.last?.encoded : nil))
    }
}
