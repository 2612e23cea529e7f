/// The record of the register `access keys`: all keys and identities created at runtime.
///
///     version u8 = 1 or 5 | keys: u32 count, each, in the order of their ids
///     | in version 5: for each key an optional expiry u64, an optional policy, disabled u8 | identities
///     | imported names: u32 count, each: remote text | u32 count, a text each
///
/// Version 1 is written as long as it can express the record, since release 0.2.0 reads only that. Source:
/// docs/protocol/identities.md.
package struct AccessKeysRecord: Hashable, Sendable, BinaryRecord {
    /// Sorted by id, without duplicates; at most ``Limit/accessKeys``.
    package var keys: [AccessKey] {
        didSet { self.keys.sort { ExactText($0.id) < ExactText($1.id) } }
    }
    package var identities = Identities()
    /// The names that have come from each source.
    ///
    /// Under the name of a remote these are its users and keys. A later import skips them, so a user that is deleted
    /// here does not return. Under `file:NAME` they are the entries of a managed file of settings.
    package var imports: [String: ImportedNames] = [:]

    /// - Precondition: at most ``Limit/accessKeys`` keys with distinct ids.
    package init(_ keys: [AccessKey] = []) {
        self.keys = keys.sorted { ExactText($0.id) < ExactText($1.id) }
        precondition(keys.count <= Limit.accessKeys, "Access keys are bounded.")
        precondition(Self.areOrdered(self.keys), "Key ids are distinct.")
    }

    /// The record in a register; an absent value is an empty one.
    package init(body: [UInt8]?) throws(RecordError) {
        if let body { try self.init(decoding: body) } else { self.init() }
    }

    /// The oldest cluster format whose nodes read the record.
    package var format: ClusterFormat {
        self.identities == Identities() && self.imports.isEmpty
            && self.keys.allSatisfy(\.isOfFirstFormat) ? .first : .second
    }

    private var version: UInt8 { self.format == .first ? 1 : 5 }

    /// A user exists as long as it has a key, or a record among the identities.
    package var users: [KeyUser] {
        self.keys.map(\.user) + self.identities.users.sortedByName.map(\.value.user)
    }

    private static func areOrdered(_ keys: [AccessKey]) -> Bool {
        zip(keys, keys.dropFirst()).allSatisfy { ExactText($0.id) < ExactText($1.id) }
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let version: UInt8 = try reader.read()
        guard version == 1 || version == 5 else { throw .unsupportedVersion(version) }
        var keys = try reader.readList(limit: Limit.accessKeys, AccessKey.init(from:))
        guard Self.areOrdered(keys) else { throw .invalid("order of access keys") }
        for index in keys.indices where version == 5 {
            keys[index].expiry = try reader.readOptional()
            keys[index].policy = try reader.readOptional(StoredPolicy.init(from:))
            keys[index].isDisabled = try reader.readBool()
        }
        self.keys = keys
        if version == 5 {
            self.identities = try Identities(from: &reader)
            self.imports = try reader.readTable()
        }
        guard version == self.version else {
            throw .invalid("version of access keys")
        }
    }

    package func encode(into writer: inout ByteWriter) {
        let version = self.version
        writer.write(version)
        writer.writeList(self.keys)
        guard version == 5 else { return }
        for key in self.keys {
            writer.writeOptional(key.expiry)
            writer.writeOptional(key.policy)
            writer.write(key.isDisabled)
        }
        self.identities.encode(into: &writer)
        writer.writeTable(self.imports)
    }
}

/// The names that came from one source.
package struct ImportedNames: Hashable, Sendable, BinaryRecord {
    package let names: [String]

    package init(_ names: [String]) { self.names = names }

    package init(from reader: inout ByteReader) throws(RecordError) { self.names = try reader.readTexts() }

    package func encode(into writer: inout ByteWriter) { writer.writeTexts(self.names) }
}
