package import StoreModel

/// The nodes that hold a chunk, a stripe or a row, and how many of its pieces a read needs.
///
///     needed u8 | list of (list of node id)
///
/// A replicated chunk is one piece on several nodes. A stripe has one piece for each of its chunks, and a row one for
/// each replica. Much content shares one copyset, so a few of them describe a whole store. Source: Cidon et al.,
/// "Copysets", USENIX ATC 2013.
package struct Copyset: Hashable, Comparable, Sendable, BinaryRecord {
    /// The different copysets in one report; ``any`` stands for all further ones.
    package static let countMax = 1_024
    /// Stands for content whose nodes are not known, so that it depends on each node.
    package static let any = Copyset(needed: 0, among: [])

    private static let piecesMax = 255

    /// The nodes of each piece that exists; both levels are sorted.
    private let holders: [[NodeID]]
    private let needed: Int

    /// - Precondition: `needed` and the number of pieces are at most 255.
    package init(needed: Int, among holders: some Sequence<[NodeID]>) {
        self.holders = holders.filter { !$0.isEmpty }.map { $0.sorted() }.sorted {
            $0.lexicographicallyPrecedes($1)
        }
        self.needed = needed
        precondition(max(needed, self.holders.count) <= Self.piecesMax)
    }

    /// Whether these nodes have enough pieces.
    package func isReadable(on nodes: Set<NodeID>) -> Bool {
        self.holders.count { $0.contains(where: nodes.contains) } >= self.needed
    }

    /// Whether the content is readable on `nodes`, and no longer on the `rest` of them.
    package func isLost(from nodes: Set<NodeID>, to rest: Set<NodeID>) -> Bool {
        self == .any ? nodes != rest : self.isReadable(on: nodes) && !self.isReadable(on: rest)
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let needed: UInt8 = try reader.read()
        let holders = try reader.readList(limit: Self.piecesMax) { reader throws(RecordError) in
            try reader.readList(limit: Limit.nodes, NodeID.init(from:))
        }
        self.init(needed: Int(needed), among: holders)
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(UInt8(self.needed))
        writer.writeList(self.holders) { $0.writeList($1) }
    }

    package static func < (left: Self, right: Self) -> Bool {
        left.encoded.lexicographicallyPrecedes(right.encoded)
    }
}
