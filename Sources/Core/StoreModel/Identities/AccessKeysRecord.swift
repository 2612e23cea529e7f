/// The record of the register `access keys`: all keys and identities created at runtime.
///
///     version u8 | keys: u32 count, each, in the order of their ids
///     | from version 2: for each key an optional expiry u64 and an optional policy | identities
///     | from version 3: remotes | in version 4: webhooks
///
/// Version 1 is written as long as it can express the record, since release 0.2.0 reads only that. Source:
/// docs/protocol/identities.md.
package struct AccessKeysRecord: Hashable, Sendable, BinaryRecord {
    /// Sorted by id, without duplicates; at most ``Limit/accessKeys``.
    package var keys: [AccessKey] {
        didSet { self.keys.sort { $0.id < $1.id } }
    }
    package var identities = Identities()
    /// Other stores, by their names.
    package var remotes: [String: RemoteRecord] = [:]
    /// The receivers of events, by their names.
    package var webhooks: [String: WebhookRecord] = [:]

    /// - Precondition: at most ``Limit/accessKeys`` keys with distinct ids.
    package init(_ keys: [AccessKey] = []) {
        self.keys = keys.sorted { $0.id < $1.id }
        precondition(keys.count <= Limit.accessKeys, "Access keys are bounded.")
        precondition(Self.areOrdered(self.keys), "Key ids are distinct.")
    }

    /// The record in a register; an absent value is an empty one.
    package init(body: [UInt8]?) throws(RecordError) {
        if let body { try self.init(decoding: body) } else { self.init() }
    }

    /// The oldest cluster format whose nodes read the record.
    package var format: ClusterFormat {
        self.identities == Identities() && self.remotes.isEmpty && self.webhooks.isEmpty
            && self.keys.allSatisfy { $0.expiry == nil && $0.policy == nil && $0.user != .root } ? .first : .second
    }

    private var version: UInt8 {
        if !self.webhooks.isEmpty { return 4 }
        return self.format == .first ? 1 : self.remotes.isEmpty ? 2 : 3
    }

    /// A user exists as long as it has a key, or a record among the identities.
    package var users: [KeyUser] {
        self.keys.map(\.user) + self.identities.users.sortedByName.map(\.value.user)
    }

    private static func areOrdered(_ keys: [AccessKey]) -> Bool {
        zip(keys, keys.dropFirst()).allSatisfy { $0.id < $1.id }
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let version: UInt8 = try reader.read()
        guard (1...4).contains(version) else { throw .unsupportedVersion(version) }
        var keys = try reader.readList(limit: Limit.accessKeys, AccessKey.init(from:))
        guard Self.areOrdered(keys) else { throw .invalid("order of access keys") }
        for index in keys.indices where version >= 2 {
            keys[index].expiry = try reader.readOptional { reader throws(RecordError) in
                try reader.read()
            }
            keys[index].policy = try reader.readOptional(StoredPolicy.init(from:))
        }
        self.keys = keys
        if version >= 2 { self.identities = try Identities(from: &reader) }
        if version >= 3 { self.remotes = try reader.readTable() }
        if version == 4 { self.webhooks = try reader.readTable() }
        guard version == self.version else {
            throw .invalid("version of access keys")
        }
    }

    package func encode(into writer: inout ByteWriter) {
        let version = self.version
        writer.write(version)
        writer.writeList(self.keys) { $1.encode(into: &$0) }
        guard version >= 2 else { return }
        for key in self.keys {
            writer.writeOptional(key.expiry) { $0.write($1) }
            writer.writeOptional(key.policy) { $1.encode(into: &$0) }
        }
        self.identities.encode(into: &writer)
        if version >= 3 { writer.writeTable(self.remotes) }
        if version == 4 { writer.writeTable(self.webhooks) }
    }
}
