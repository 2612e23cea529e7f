import NIOCore
import ObjectStore
import PeerProtocol
import Placement
import Runtime
import StoreModel
import Synchronization
import Wire

/// Reads of coded chunks: from the primary location, or computed from the rest of the stripe.
///
/// Source: docs/protocol/erasure-coding.md, "Reading".
extension ChunkReplicas {
    /// Reads blocks of any chunk, and returns what `decode` makes of them on a worker thread.
    ///
    /// A degraded read begins if the primary location of a coded chunk fails, is suspect, or is silent for one hedge
    /// delay. `decode` must verify the blocks, and return nil for damaged ones.
    ///
    /// - Throws: `dataUnavailable`.
    func read<Value: Sendable>(
        _ chunk: ChunkName,
        blocks: Range<Int>,
        _ decode: @escaping @Sendable (ChunkSlice) -> Value?
    ) async throws(ClusterError) -> Value {
        let layout = try self.layout(for: chunk)
        let coded = chunk.coded
        let nodes = coded == nil ? layout.searchList(of: chunk) : layout.primaryReplicas(of: chunk, as: .standard)
        let nearest = self.local.roundTrips.nearestFirst(nodes, among: StorageClass.standard.replicas)
        let start = self.environment.time.now
        let own = self.caller.own
        var avoided: [NodeID] = []
        if nearest.contains(own), await self.isOwnSlow(chunk) { avoided = [own] }
        let (trusted, suspects) = self.health.split(nearest.filter { !avoided.contains($0) }, asking: 1)
        // Nil stands for the degraded read.
        let ways: [NodeID?] = trusted + (coded == nil ? [] : [nil]) + avoided + suspects
        let isOver = Atomic(false)
        defer { isOver.store(true, ordering: .relaxed) }
        let (found, silent) = await self.first(1, of: ways) { node -> Value? in
            var slice: ChunkSlice?
            if let node {
                slice = await self.slice(of: chunk, blocks: blocks, on: node, isPrimary: coded != nil)
            } else if let (stripe, place) = coded {
                let memory = self.degradedReads
                let bytes = min((stripe.code.data + 1) * blocks.count * Limit.blockBytes, memory.total)
                guard await memory.take(bytes, within: ChunkSettings.memoryTimeout, self.environment) else {
                    return nil
                }
                defer { memory.release(bytes) }
                // The primary location may have answered meanwhile.
                guard !isOver.load(ordering: .relaxed) else { return nil }
                slice = await DegradedRead(stripe: stripe, place: place, blocks: blocks, replicas: self).run(by: layout)
            }
            guard let slice else { return nil }
            return await self.environment.threads.run { decode(slice) }
        }
        guard let (node, value) = found.first else {
            throw self.unavailable(chunk, since: start)
        }
        if let node { self.health.trust(node) }
        for case let node? in silent where trusted.contains(node) { self.health.suspect(node) }
        return value
    }

    /// Requests blocks from one node; queues a repair if the primary location lacks the chunk.
    fileprivate func slice(
        of chunk: ChunkName,
        blocks: Range<Int>,
        on node: NodeID,
        isPrimary: Bool = false
    ) async -> ChunkSlice? {
        do throws(PeerCallError) {
            return try await self.requestBlocks(blocks, of: chunk, from: node)
        } catch {
            if error == .network(.timedOut) { self.health.suspect(node) }
            if isPrimary, case .failure(let failure) = error, failure.code == .notFound {
                self.repairs.add(chunk, at: node, .read)
            }
            return nil
        }
    }

    /// Hedged requests: fetches items in order until `count` of them have a value.
    ///
    /// One more item is fetched after each failure, and after each hedge delay.
    ///
    /// - Returns: the values in the order of their arrival, fewer if the items run out; and the items that have not
    ///   been answered.
    fileprivate func first<Item: Sendable, Value: Sendable>(
        _ count: Int,
        of items: [Item],
        _ fetch: @escaping @Sendable (Item) async -> Value?
    ) async -> (found: [(Item, Value)], silent: [Item]) {
        // Nil stands for the end of a hedge delay.
        let (events, inbox) = AsyncStream.makeStream(of: (index: Int, value: Value?)?.self)
        // The chunks of a stripe may be on any member.
        let members = self.layouts.layout?.members ?? []
        var started = 0
        var pending = [Int]()
        var found = [(Item, Value)]()
        func start() {
            guard started < items.count else { return }
            let index = started
            started += 1
            pending.append(index)
            self.environment.background.run { inbox.yield((index, await fetch(items[index]))) }
        }
        for _ in 0..<count { start() }
        guard !pending.isEmpty else { return ([], []) }
        if started < items.count {
            self.awaitHedgeDelay(of: members, like: self.readTimes) { inbox.yield(nil) }
        }
        for await event in events {
            guard let (index, value) = event else {
                start()
                if started < items.count {
                    self.awaitHedgeDelay(of: members, like: self.readTimes) { inbox.yield(nil) }
                }
                continue
            }
            pending.removeAll { $0 == index }
            if let value { found.append((items[index], value)) } else { start() }
            if found.count == count || pending.isEmpty { break }
        }
        return (found, pending.map { items[$0] })
    }
}

/// Gets some blocks of a data chunk without its primary location.
private struct DegradedRead: Sendable {
    /// The nodes that may have the chunk at each place.
    typealias Holders = [Int: [NodeID]]

    let stripe: Stripe
    let place: Int
    let blocks: Range<Int>
    let replicas: ChunkReplicas

    /// Decodes from the primary locations; if these have too few chunks, searches all nodes.
    func run(by layout: Layout) async -> ChunkSlice? {
        self.replicas.instruments.degradedRead()
        guard self.place < self.stripe.code.data else { return nil }
        let locations = layout.locations(of: self.stripe)
        let avoided = locations?[self.place]
        if let locations {
            let holders = Holders(uniqueKeysWithValues: locations.enumerated().map { ($0, [$1]) })
            if let slice = await self.decode(from: holders, avoiding: avoided) { return slice }
        }
        // The first search does not wait for silent nodes if the others seem to have enough.
        for waitsForAll in [false, true] {
            let (holders, isComplete) = await self.search(layout.members, waitingForAll: waitsForAll)
            if let slice = await self.fetch(
                self.place,
                self.blocks,
                from: holders,
                { (try? $0.verify()) == nil ? nil : $0 }
            ) {
                return slice
            }
            if let slice = await self.decode(from: holders, avoiding: avoided) { return slice }
            if isComplete { break }
        }
        return nil
    }

    private func search(_ nodes: [NodeID], waitingForAll: Bool) async -> (Holders, isComplete: Bool) {
        let names = self.stripe.chunks
        let replies = await gather(from: nodes, background: self.replicas.environment.background) { node -> [Int]? in
            let missing = try? await self.replicas.request(from: node) { caller, timeout throws(PeerCallError) in
                try await caller.missingChunks(among: names, on: node, within: timeout)
            }
            return missing.map { missing in names.indices.filter { !missing.contains(names[$0]) } }
        } enough: { replies in
            let found = Set(replies.flatMap { $0.reply ?? [] })
            return !waitingForAll && (found.contains(self.place) || found.count >= self.stripe.code.data)
        }
        var holders: Holders = [:]
        for (node, places) in replies {
            for place in places ?? [] { holders[place, default: []].append(node) }
        }
        return (holders, replies.count == nodes.count)
    }

    /// Reads blocks of one chunk from the first of its holders whose reply `accept` takes.
    private func fetch<Value: Sendable>(
        _ place: Int,
        _ blocks: Range<Int>,
        from holders: Holders,
        _ accept: @escaping @Sendable (ChunkSlice) -> Value?
    ) async -> Value? {
        await self.replicas.first(1, of: holders[place] ?? []) { node -> Value? in
            guard let slice = await self.replicas.slice(of: self.stripe.chunk(at: place), blocks: blocks, on: node)
            else { return nil }
            return await self.replicas.environment.threads.run { accept(slice) }
        }.found.first?.1
    }

    /// Computes the blocks from the same stored bytes of other chunks.
    ///
    /// Chunks that only the node `avoided` has are tried last.
    private func decode(from holders: Holders, avoiding avoided: NodeID?) async -> ChunkSlice? {
        let others = holders.keys.filter { $0 != self.place }.sorted()
        let last = avoided.map { [$0] }
        let places = others.filter { holders[$0] != last } + others.filter { holders[$0] == last }
        guard let table = await self.table(at: places, holders), self.place < table.headers.count,
            self.blocks.upperBound <= table.headers[self.place].table.count
        else { return nil }
        let header = table.headers[self.place]
        let count = table.headers.count
        let range = header.storedRange(ofBlocks: self.blocks)
        let existing = SizedStripe(self.stripe, dataChunks: count).places
        let found = await self.replicas.first(count, of: places.filter(existing.contains)) { place in
            await self.codedBytes(at: place, range, by: table, holders)
        }.found
        guard found.count == count else { return nil }
        return await self.replicas.environment.threads.run {
            let coder = StripeCoder(self.stripe.code, from: found.map(\.0), to: [self.place], range: range)
            for (place, (bytes, offset)) in found { coder.add(bytes, offset: offset, from: place) }
            #if INJECTED_BUGS
            if !self.replicas.settings.injectedBugs.isDisjoint(with: [.stripeTableIgnored, .unreachableIsZero]) {
                let unchecked = coder.bytes(at: self.place, range).flatMap {
                    try? ChunkSlice(header: ChunkSliceHeader(header, blocks: self.blocks), blocks: $0)
                }
                return unchecked?.transformed { _, entry, _, _ in entry.tag }
            }
            #endif
            return coder.data(at: self.place, blocks: self.blocks, of: header)
        }
    }

    private func table(at places: [Int], _ holders: Holders) async -> StripeTable? {
        if let table = self.replicas.tables.withLock({ $0.value(for: self.stripe) }) {
            return table
        }
        let parity = places.filter(self.stripe.parityPlaces.contains)
        let table = await self.replicas.first(1, of: parity) { place in
            await self.fetch(place, 0..<1, from: holders) { StripeTable(in: $0, of: self.stripe) }
        }.found.first?.1
        if let table { self.replicas.tables.withLock { $0.insert(table, for: self.stripe) } }
        return table
    }

    /// The verified bytes of one source; nil if it cannot be read, which is not zeros (rule E10).
    private func codedBytes(
        at place: Int,
        _ range: Range<Int>,
        by table: StripeTable,
        _ holders: Holders
    ) async -> (ByteBuffer, offset: Int)? {
        guard let blocks = table.blocks(at: place, covering: range) else { return (ByteBuffer(), 0) }
        let found = await self.fetch(place, blocks, from: holders) { slice -> (ByteBuffer, offset: Int)? in
            #if INJECTED_BUGS
            if self.replicas.settings.injects(.stripeTableIgnored), place < table.headers.count {
                return (slice.blocks, table.headers[place].storedRange(ofBlocks: blocks).lowerBound)
            }
            #endif
            return table.codedBytes(in: slice, at: place)
        }
        #if INJECTED_BUGS
        if found == nil, self.replicas.settings.injects(.unreachableIsZero), place < table.headers.count {
            return (ByteBuffer(), 0)
        }
        #endif
        return found
    }
}
