/// A Reed-Solomon code: how many data chunks and parity chunks a stripe has.
///
///     data × 16 + parity u8
///
/// Source: docs/protocol/erasure-coding.md.
package struct ErasureCode: Hashable, Sendable, BinaryRecord, CustomStringConvertible {
    /// The code 4+2, which is the only one that operators can enable.
    package static let standard = ErasureCode(checked: 0x42)
    /// Blocks of a data chunk at most, because a parity chunk has one block more.
    package static let chunkBlocksMax = Limit.chunkBlocks - 1

    package let byte: UInt8

    private init(checked byte: UInt8) { self.byte = byte }

    /// Returns nil unless the code has 2 to 15 data chunks, and 1 to 3 but no more parity chunks.
    package init?(byte: UInt8) {
        self.init(checked: byte)
        guard self.data >= 2, (1...min(3, self.data)).contains(self.parity) else { return nil }
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        guard let code = Self(byte: try reader.read()) else { throw .invalid("erasure code") }
        self = code
    }

    package func encode(into writer: inout ByteWriter) { writer.write(self.byte) }

    /// Data chunks of a full stripe.
    package var data: Int { Int(self.byte >> 4) }
    /// Parity chunks of every stripe.
    package var parity: Int { Int(self.byte & 15) }
    /// All chunks of a full stripe.
    package var width: Int { self.data + self.parity }
    /// The fewest nodes on which a stripe survives the loss of any one of them (rule E19).
    package var nodesMin: Int { (self.width + self.parity - 1) / self.parity }

    package var description: String { "\(self.data)+\(self.parity)" }

    /// The bytes of content in each data chunk of a run, so that its stripes are full (rule E3).
    ///
    /// `length` is that of the run in bytes, or nil if it is not known yet.
    package func chunkBytes(for length: UInt64?, blocksMax: Int = Self.chunkBlocksMax) -> Int {
        guard let length, length > 0 else { return blocksMax * Limit.blockBytes }
        let blocks = (length - 1) / UInt64(Limit.blockBytes) + 1
        let stripes = (blocks - 1) / UInt64(blocksMax * self.data) + 1
        return Int((blocks - 1) / (stripes * UInt64(self.data)) + 1) * Limit.blockBytes
    }
}

/// How a bucket stores new content.
///
///     code u8 (0: replicas)
package enum BucketCode: Hashable, Sendable, BinaryRecord, CustomStringConvertible {
    case replicas
    case coded(ErasureCode)

    package init(_ code: ErasureCode?) { self = code.map { .coded($0) } ?? .replicas }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let byte: UInt8 = try reader.read()
        self.init(ErasureCode(byte: byte))
        guard byte == 0 || self != .replicas else { throw .invalid("erasure code") }
    }

    package func encode(into writer: inout ByteWriter) { writer.write(self.code?.byte ?? 0) }

    package var code: ErasureCode? { if case .coded(let code) = self { code } else { nil } }

    package var description: String { self.code?.description ?? "replicas" }
}

extension BucketSettings {
    /// The bucket's own code; nil if it follows the default of the cluster.
    package var code: BucketCode? { self[.code].flatMap { try? BucketCode(decoding: $0) } }
}
