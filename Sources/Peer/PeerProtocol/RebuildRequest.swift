package import StoreModel

/// Has a node reconstruct chunks of a stripe, and store them on the nodes that lack them.
///
///     name of the stripe's first data chunk | data chunks u8 (0: unknown) | chunk bytes u32
///     | wanted: u32 count, each place u8, node id | sources: u32 count, each place u8, node ids
///
/// Source: docs/protocol/erasure-coding.md, "Repair and layout changes".
package struct RebuildRequest: Hashable, Sendable, BinaryRecord {
    package let stripe: Stripe
    /// The data chunks of the stripe; nil if the receiver has to read that from a stripe table.
    package let dataChunks: Int?
    /// No data chunk of the stripe has more content; it only decides what memory is reserved.
    package let chunkBytes: Int
    /// The node that is to store each place; one place at least, and at most the code's parity.
    package let wanted: [Int: NodeID]
    /// The nodes that may have each other place, in the order in which they are read.
    package let sources: [Int: [NodeID]]

    package init(
        _ stripe: Stripe,
        dataChunks: Int?,
        chunkBytes: Int = Limit.chunkBytes,
        wanted: [Int: NodeID],
        sources: [Int: [NodeID]]
    ) {
        precondition((1...stripe.code.parity).contains(wanted.count), "The code can replace them.")
        self.stripe = stripe
        self.dataChunks = dataChunks
        self.chunkBytes = chunkBytes
        self.wanted = wanted
        self.sources = sources
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        guard let (stripe, place) = try ChunkName(from: &reader).coded, place == 0 else {
            throw .invalid("name of a stripe")
        }
        let count = Int(try reader.read(UInt8.self))
        guard count <= stripe.code.data else { throw .invalid("data chunks of a stripe") }
        self.stripe = stripe
        self.dataChunks = count == 0 ? nil : count
        self.chunkBytes = Int(try reader.read(UInt32.self))
        guard self.chunkBytes <= Limit.chunkBytes else { throw .invalid("bytes of a chunk") }
        self.wanted = try Self.places(&reader, of: stripe, NodeID.init(from:))
        guard (1...stripe.code.parity).contains(self.wanted.count) else {
            throw .invalid("wanted chunks")
        }
        self.sources = try Self.places(&reader, of: stripe) { reader throws(RecordError) in
            try reader.readList(limit: Limit.nodes, NodeID.init(from:))
        }
    }

    /// Reads a list of values, each after its place, in ascending order of the places.
    private static func places<Value>(
        _ reader: inout ByteReader,
        of stripe: Stripe,
        _ value: (inout ByteReader) throws(RecordError) -> Value
    ) throws(RecordError) -> [Int: Value] {
        var last = -1
        let list = try reader.readList(limit: stripe.code.width) { reader throws(RecordError) -> (Int, Value) in
            let place = Int(try reader.read(UInt8.self))
            guard place > last, place < stripe.code.width else { throw .invalid("place") }
            last = place
            return (place, try value(&reader))
        }
        return Dictionary(uniqueKeysWithValues: list)
    }

    package func encode(into writer: inout ByteWriter) {
        self.stripe.first.encode(into: &writer)
        writer.write(UInt8(self.dataChunks ?? 0))
        writer.write(UInt32(self.chunkBytes))
        writer.writeList(self.wanted.sorted { $0.key < $1.key }) { writer, wanted in
            writer.write(UInt8(wanted.key))
            wanted.value.encode(into: &writer)
        }
        writer.writeList(self.sources.sorted { $0.key < $1.key }) { writer, source in
            writer.write(UInt8(source.key))
            writer.writeList(source.value)
        }
    }
}
