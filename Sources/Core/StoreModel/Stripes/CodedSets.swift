/// The nodes that store the stripes of one code: for each partition a node for each chunk.
///
///     code u8 | lists: u32 count (256), each u8 count and node indices u16
///     | in a joint layout: old lists?
///
/// Unlike a replica set, a list may repeat a node. Source: docs/protocol/erasure-coding.md, "Names and locations".
package struct CodedSets: Hashable, Sendable {
    /// Codes that one layout lists, at most.
    package static let countMax = 4

    package let code: ErasureCode
    /// For each partition of the ring ``ErasureCode/width`` indices of nodes.
    package let lists: [[UInt16]]
    /// The lists before the change; nil in a stable layout, and if the change enables the code.
    package let old: [[UInt16]]?

    package init(_ code: ErasureCode, lists: [[UInt16]], old: [[UInt16]]? = nil) {
        self.code = code
        self.lists = lists
        self.old = old
    }

    init(from reader: inout ByteReader, of nodes: [LayoutNode], isJoint: Bool) throws(RecordError) {
        let code = try ErasureCode(from: &reader)
        func lists(_ reader: inout ByteReader) throws(RecordError) -> [[UInt16]] {
            let lists = try reader.readList(limit: Limit.partitions) { reader throws(RecordError) -> [UInt16] in
                guard try reader.read(UInt8.self) == code.width else { throw .invalid("coded set") }
                var list: [UInt16] = []
                for _ in 0..<code.width { list.append(try reader.read()) }
                return list
            }
            guard lists.count == Limit.partitions, lists.joined().allSatisfy({ $0 < nodes.count }) else {
                throw .invalid("coded sets")
            }
            return lists
        }
        self.code = code
        self.lists = try lists(&reader)
        self.old = isJoint ? try reader.readOptional(lists) : nil
        guard self.lists.joined().allSatisfy({ nodes[Int($0)].capacityBytes > 0 }) else { throw .invalid("capacity") }
    }

    func encode(into writer: inout ByteWriter, isJoint: Bool) {
        func write(_ writer: inout ByteWriter, _ lists: [[UInt16]]) {
            writer.writeList(lists) { writer, list in
                writer.write(UInt8(list.count))
                for index in list { writer.write(index) }
            }
        }
        self.code.encode(into: &writer)
        write(&writer, self.lists)
        if isJoint { writer.writeOptional(self.old, write) }
    }
}
