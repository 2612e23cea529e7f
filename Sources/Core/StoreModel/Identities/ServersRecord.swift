/// The record of the register `servers`: the other servers to which administrators let the nodes send requests.
///
///     version u8 = 1 | remotes | webhooks: u32 count each, and a name and a record for each, in the order of the names
///
/// The register exists from ``ClusterFormat/second`` on. Source: docs/format/records.md, "Servers".
package struct ServersRecord: Hashable, Sendable, BinaryRecord {
    /// Other S3 stores, by their names.
    package var remotes: [String: RemoteRecord] = [:]
    /// The receivers of events, by their names; at most ``Limit/webhooks``.
    package var webhooks: [String: WebhookRecord] = [:]

    package init() {}

    /// The record in a register; an absent value is an empty record.
    package init(body: [UInt8]?) throws(RecordError) {
        if let body { self = try Self(decoding: body) }
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let version: UInt8 = try reader.read()
        guard version == 1 else { throw .unsupportedVersion(version) }
        self.remotes = try reader.readTable()
        self.webhooks = try reader.readTable()
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(UInt8(1))
        writer.writeTable(self.remotes)
        writer.writeTable(self.webhooks)
    }
}

extension ServersRecord: SecretHolder {
    /// The secrets of all remotes, and then those of all webhooks, in the order of their names.
    package var secrets: [StoredSecret] {
        get { self.remotes.sortedByName.flatMap(\.value.secrets) + self.webhooks.sortedByName.flatMap(\.value.secrets) }
        set {
            var rest = newValue[...]
            func replace<Holder: SecretHolder>(in table: inout [String: Holder]) {
                for (name, holder) in table.sortedByName {
                    table[name]?.secrets = Array(rest.prefix(holder.secrets.count))
                    rest = rest.dropFirst(holder.secrets.count)
                }
            }
            replace(in: &self.remotes)
            replace(in: &self.webhooks)
            assert(rest.isEmpty, "Each secret has its place.")
        }
    }

    package static func isSecret(_ text: String) -> Bool { !text.isEmpty }
}
