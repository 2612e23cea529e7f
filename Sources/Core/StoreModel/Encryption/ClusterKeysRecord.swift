/// One version of a cluster key, without the key itself.
///
///     name text | version u32 | id u64
package struct KeyVersion: Hashable, Sendable, BinaryRecord, CustomStringConvertible {
    /// The name of the key of SSE-S3.
    package static let defaultName = "default"
    package static let nameBytes = 64

    package let name: String
    package let number: UInt32
    /// A fingerprint of the key, from which the key cannot be computed.
    package let id: UInt64

    package init(name: String, number: UInt32, id: UInt64) {
        self.name = name
        self.number = number
        self.id = id
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.name = try reader.readString(limit: Self.nameBytes)
        self.number = try reader.read()
        self.id = try reader.read()
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeString(self.name)
        writer.write(self.number)
        writer.write(self.id)
    }

    package var description: String { "\(self.name) \(self.number)" }
}

/// Which cluster keys are in use, and which each member has: the record of `cluster keys`.
///
///     version u8 = 1 | active: list of key version | reports: list of report
///
/// Source: docs/protocol/encryption.md, "Cluster keys".
package struct ClusterKeysRecord: Hashable, Sendable, BinaryRecord {
    /// What a member says of itself.
    ///
    ///     node id | ids: list of u64 | finished rotation u64?
    package struct Report: Hashable, Sendable {
        package let node: NodeID
        /// The keys in its file.
        package let ids: [UInt64]
        /// The ``ClusterKeysRecord/rotation(under:)`` for which it has rewrapped all its rows.
        package let finished: UInt64?

        package init(node: NodeID, ids: [UInt64], finished: UInt64?) {
            self.node = node
            self.ids = ids
            self.finished = finished
        }
    }

    /// The versions that stored data may need, in the order of their activation.
    package private(set) var active: [KeyVersion] = []
    /// Sorted by node.
    package private(set) var reports: [Report] = []

    package init() {}

    /// The record in the body of a register; an empty one for nil.
    package init(body: [UInt8]?) throws(RecordError) {
        if let body { try self.init(decoding: body) } else { self.init() }
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let version: UInt8 = try reader.read()
        guard version == 1 else { throw .unsupportedVersion(version) }
        self.active = try reader.readList(limit: Limit.clusterKeys)
        self.reports = try reader.readList(limit: Limit.nodes) { reader throws(RecordError) in
            Report(
                node: try NodeID(from: &reader),
                ids: try reader.readList(limit: Limit.clusterKeys) { reader throws(RecordError) in
                    try reader.read()
                },
                finished: try reader.readOptional { reader throws(RecordError) in
                    try reader.read()
                }
            )
        }
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(UInt8(1))
        writer.writeList(self.active)
        writer.writeList(self.reports) { writer, report in
            report.node.encode(into: &writer)
            writer.writeList(report.ids) { $0.write($1) }
            writer.writeOptional(report.finished)
        }
    }

    /// The version that wraps new content keys; nil if no version of that name is active.
    package func current(named name: String) -> KeyVersion? {
        self.active.last { $0.name.hasSameBytes(as: name) }
    }

    /// Identifies the rotation in progress under a layout; nil if each name has one version.
    package func rotation(under epoch: UInt64) -> UInt64? {
        guard self.active.contains(where: { self.current(named: $0.name) != $0 }) else { return nil }
        return StableHash.value(ofWords: self.active.flatMap(\.encoded)) ^ epoch
    }

    /// Those of `members` that have not reported a key.
    package func members(_ members: [NodeID], lacking key: KeyVersion) -> [NodeID] {
        let holders = Set(self.reports.filter { $0.ids.contains(key.id) }.map(\.node))
        return members.filter { !holders.contains($0) }
    }

    /// Adds a member's report, and then activates and retires what all members agree on.
    ///
    /// - Parameters:
    ///   - report: The new report of its node.
    ///   - keys: The versions in that node's file.
    ///   - members: All members of the layout.
    ///   - epoch: That of the layout; nil during a layout change, which retires nothing.
    package mutating func add(_ report: Report, keys: [KeyVersion], members: [NodeID], epoch: UInt64?) {
        self.reports.removeAll { $0.node == report.node || !members.contains($0.node) }
        if members.contains(report.node) { self.reports.append(report) }
        self.reports.sort { $0.node < $1.node }
        if let rotation = epoch.flatMap(self.rotation(under:)),
            self.reports.count(where: { $0.finished == rotation }) == members.count
        {
            self.active = self.active.filter { self.current(named: $0.name) == $0 }
        }
        for key in keys.sorted(by: { $0.number > $1.number })
        where key.number > self.current(named: key.name)?.number ?? 0 && self.members(members, lacking: key).isEmpty
            && self.active.count < Limit.clusterKeys
        {
            self.active.append(key)
        }
    }
}
