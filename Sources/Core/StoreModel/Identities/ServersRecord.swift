/// The record of the register `servers`: the hosts that administrators have registered with the cluster.
///
/// The nodes send requests to remotes and webhooks, and answer requests for the domains of web sites.
///
///     version u8 | remotes | webhooks: u32 count each, and a name and a record for each, in the order of the names
///     | in version 2: domains: u32 count, each, in the order of their names
///
/// The register exists from ``ClusterFormat/second`` on. Source: docs/format/records.md, "Servers".
package struct ServersRecord: Hashable, Sendable, BinaryRecord {
    /// Other S3 stores, by their names.
    package var remotes: [String: RemoteRecord] = [:]
    /// The receivers of events, by their names; at most ``Limit/webhooks``.
    package var webhooks: [String: WebhookRecord] = [:]
    /// The domains of web sites, sorted by their distinct names; they need ``ClusterFormat/third``.
    package var domains: [SiteDomain] = []

    package init() {}

    /// The record in a register; an absent value is an empty record.
    package init(body: [UInt8]?) throws(RecordError) {
        if let body { self = try Self(decoding: body) }
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let version: UInt8 = try reader.read()
        guard version == 1 || version == 2 else { throw .unsupportedVersion(version) }
        self.remotes = try reader.readTable()
        self.webhooks = try reader.readTable()
        if version == 2 { self.domains = try reader.readList(limit: SiteDomain.countMax) }
        guard version == self.formatVersion,
            zip(self.domains, self.domains.dropFirst()).allSatisfy({ $0.name < $1.name })
        else { throw .invalid("domains") }
    }

    /// A record without domains keeps the bytes of release 0.3.0.
    private var formatVersion: UInt8 { self.domains.isEmpty ? 1 : 2 }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self.formatVersion)
        writer.writeTable(self.remotes)
        writer.writeTable(self.webhooks)
        if self.formatVersion == 2 { writer.writeList(self.domains) }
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
