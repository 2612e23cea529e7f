import Logging
import ObjectStore
import PeerProtocol
import Placement
import Runtime
package import StoreModel
import Synchronization
import Wire

/// Finds out where chunks are, and whether they can be read.
extension ChunkReplicas {
    /// Grows with the epoch of the layout, and whenever this node learns of a lost disk.
    ///
    /// Chunks that were stored under an earlier value may have fewer copies than they had.
    package var placementEpoch: UInt64 {
        self.layouts.epoch + self.lostDisks.load(ordering: .relaxed)
    }

    /// Makes the writes in flight verify their chunks before they end (rule F4).
    package func recordLostDisk() { self.lostDisks.add(1, ordering: .relaxed) }

    /// Requests of some nodes which of the chunks their indexes have.
    ///
    /// - Returns: the sorted holders of each chunk that has any, and the nodes that have failed to answer a request;
    ///   these get no further one.
    package func holders(
        of chunks: [ChunkName],
        among nodes: [NodeID]
    ) async -> (holders: [ChunkName: [NodeID]], silent: Set<NodeID>) {
        var holders: [ChunkName: [NodeID]] = [:]
        var silent: Set<NodeID> = []
        for start in stride(from: 0, to: chunks.count, by: Limit.chunkNames) {
            let page = Array(chunks[start...].prefix(Limit.chunkNames))
            let replies = await gather(
                from: nodes.filter { !silent.contains($0) },
                background: self.environment.background,
                request: { node in
                    // The node is reported as silent.
                    try? await self.request(from: node) { caller, timeout throws(PeerCallError) in
                        try await caller.missingChunks(among: page, on: node, within: timeout)
                    }
                },
                enough: { _ in false }
            )
            for (node, missing) in replies.sorted(by: { $0.node < $1.node }) {
                if missing == nil { silent.insert(node) }
                for name in Set(page).subtracting(missing ?? page) {
                    holders[name, default: []].append(node)
                }
            }
        }
        return (holders, silent)
    }

    /// Finds the contents of which a chunk is on none of the nodes, and cannot be reconstructed.
    ///
    /// Each content is a list of own or borrowed runs. It reads only indexes, unless a stripe has fewer chunks than a
    /// full one needs; then it tries to read a block.
    ///
    /// - Returns: the ascending indexes of these contents, and whether all nodes have answered. One that has not counts
    ///   as having nothing.
    package func lost(among contents: [[SegmentRun]], on nodes: [NodeID]) async -> (indexes: [Int], isCertain: Bool) {
        var lost: Set<Int> = []
        var responding = nodes
        var page: [(content: Int, chunk: ChunkName)] = []
        for (content, runs) in contents.enumerated() {
            for chunk in runs.lazy.flatMap({ run in (0..<run.count).lazy.map(run.chunk) }) {
                guard !lost.contains(content) else { break }
                page.append((content, chunk))
                guard page.count == Limit.chunkNames else { continue }
                await self.findLost(in: page, on: &responding, into: &lost)
                page = []
            }
        }
        await self.findLost(in: page, on: &responding, into: &lost)
        return (lost.sorted(), responding == nodes && !Task.isCancelled)
    }

    /// Also removes the nodes that do not answer.
    private func findLost(
        in page: [(content: Int, chunk: ChunkName)],
        on nodes: inout [NodeID],
        into lost: inout Set<Int>
    ) async {
        let found = await self.holders(of: page.map(\.chunk), among: nodes)
        nodes.removeAll(where: found.silent.contains)
        let absent = page.filter { found.holders[$0.chunk] == nil }
        let stripes = Set(absent.compactMap { $0.chunk.coded?.stripe }).sorted()
        let siblings = await self.holders(of: stripes.flatMap(\.chunks), among: nodes)
        nodes.removeAll(where: siblings.silent.contains)
        for (content, chunk) in absent where !lost.contains(content) {
            if let stripe = chunk.coded?.stripe {
                let count = stripe.chunks.count { siblings.holders[$0] != nil }
                if count >= stripe.code.data { continue }
                // Only its table says how many chunks a shorter stripe needs.
                if (try? await self.read(chunk, blocks: 0..<1) { _ in true }) == true { continue }
            }
            lost.insert(content)
        }
    }
}
