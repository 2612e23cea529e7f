package import StoreModel

/// Has a node copy a chunk from another node, under another name.
///
///     source chunk name | target chunk name | sources: u32 count, node ids
package struct PullRequest: Hashable, Sendable, BinaryRecord {
    /// Decides how the receiver admits the pull; the kind of the message has it.
    package enum Kind: Sendable {
        case ordinary
        /// The pull belongs to repair, which has memory of its own and a lower I/O priority.
        case repair
        /// A repair of a chunk of at most ``PullRequest/shortBytes``; the node pulls more at once.
        case short
        /// The pull is part of an upload, and must not wait behind repairs and copies.
        case relayed
    }

    package let source: ChunkName
    package let target: ChunkName
    /// Nodes to read from, best first; the receiver prefers itself, and then near primary replicas.
    package let sources: [NodeID]
    package var kind = Kind.ordinary

    package var isRepair: Bool { self.kind == .repair || self.kind == .short }

    /// Maximum bytes of content in a short chunk.
    package static let shortBytes = 256 << 10

    package init(source: ChunkName, target: ChunkName, sources: [NodeID]) {
        self.source = source
        self.target = target
        self.sources = sources
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.source = try ChunkName(from: &reader)
        self.target = try ChunkName(from: &reader)
        self.sources = try reader.readList(limit: Limit.nodes)
    }

    package func encode(into writer: inout ByteWriter) {
        self.source.encode(into: &writer)
        self.target.encode(into: &writer)
        writer.writeList(self.sources)
    }
}

/// Description of a node, which it returns also before there is a layout.
package struct NodeDescription: Hashable, Sendable, BinaryRecord {
    package let node: LayoutNode
    /// The layout it has, if any.
    package let layout: LayoutRecord?

    package init(node: LayoutNode, layout: LayoutRecord?) {
        self.node = node
        self.layout = layout
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.node = try LayoutNode(from: &reader)
        self.layout = try reader.readOptional()
    }

    package func encode(into writer: inout ByteWriter) {
        self.node.encode(into: &writer)
        writer.writeOptional(self.layout)
    }
}

/// Why a node did not execute a request.
package struct PeerFailure: Error, Hashable, Sendable, BinaryRecord {
    package enum Code: UInt8, Hashable, Sendable, CaseIterable {
        /// The bytes of the request break the protocol.
        case badRequest = 1
        /// The node is no replica of the partition.
        case notAReplica = 2
        /// The node does not have the chunk.
        case notFound = 3
        /// The node's copy of the chunk or row is damaged.
        case corrupt = 4
        /// The disk is full; reads and deletes still work.
        case full = 5
        /// The node's disk has failed: it serves nothing.
        case outOfService = 6
        /// Too many requests are queued, or the disk of the chunk does not answer.
        case overloaded = 7
        /// No source has returned the chunk.
        case sourceUnavailable = 8
        /// The node has another layout of this epoch: the cluster was formed twice.
        case layoutConflict = 9
        /// The node has restarted and too few others have recorded that, or it cannot tell yet whether a chunk exists.
        case unconfirmed = 10

        /// Whether a node that refuses a read in this way may have the chunk all the same.
        package var leavesDoubt: Bool { self == .overloaded || self == .unconfirmed }
    }

    package let code: Code
    /// For the log, never for a client.
    package let text: String

    package init(_ code: Code, _ text: String) {
        self.code = code
        self.text = String(decoding: text.utf8.prefix(500), as: UTF8.self)
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let tag: UInt8 = try reader.read()
        guard let code = Code(rawValue: tag) else { throw .unknownTag(tag) }
        self.code = code
        self.text = try reader.readString(limit: 2_000)
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self.code.rawValue)
        writer.writeString(self.text)
    }
}
