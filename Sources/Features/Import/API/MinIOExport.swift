import AccessPolicy
import ObjectStore
import S3Protocol
import StoreModel

/// The files in the archive of `mc admin cluster iam export`; each file is a JSON object whose members are named
/// entries.
struct MinIOExport {
    /// The most entries in one file of the export: twice the number of keys that a cluster can have.
    private static let entriesMax = 2 * Limit.accessKeys

    /// Stands for the kind of a service account's policy if MinIO has not revealed the account's restrictions.
    static let unread = "unread"

    let policies: [String: JSONValue]
    let users: [String: JSONValue]
    let groups: [String: JSONValue]
    var serviceAccounts: [String: JSONValue]
    let userPolicies: [String: JSONValue]
    let groupPolicies: [String: JSONValue]

    /// Reads the archive.
    ///
    /// A missing file is an error, since that file may have restricted a user.
    init(_ archive: [UInt8]) throws(RemoteError) {
        func entries(_ name: String) throws(RemoteError) -> [String: JSONValue] {
            guard let bytes = try? ZipArchive(archive).file(named: "iam-assets/\(name).json"),
                case .object(let entries)? = JSONValue(object: bytes), entries.count <= Self.entriesMax,
                JSONValue.object(entries).encoded != nil
            else { throw RemoteError(.sourceInvalid, "\(name).json of its export is invalid or too long") }
            return entries
        }
        self.policies = try entries("policies")
        self.users = try entries("users")
        self.groups = try entries("groups")
        self.serviceAccounts = try entries("svcaccts")
        self.userPolicies = try entries("user_mappings")
        self.groupPolicies = try entries("group_mappings")
    }

    /// The ids of the service accounts whose restrictions the export lacks, as that of MinIO 2023 and 2024 does.
    var incompleteAccounts: [String] {
        self.serviceAccounts.sortedByName.filter {
            $0.value["expiration"] == nil && $0.value["claims"]?["sa-policy"] == nil
        }.map(\.key)
    }

    /// Adds to a service account what MinIO has answered about it; nil stands for an answer that cannot be read.
    mutating func complete(_ id: String, with info: JSONValue?) {
        guard case .object(var fields)? = self.serviceAccounts[id] else { return }
        fields["claims"] = .object(["sa-policy": .text(Self.unread)])
        if let info, info["parentUser"] == fields["parent"], case .flag(let isImplied)? = info["impliedPolicy"] {
            fields["claims"] = .object(["sa-policy": .text(isImplied ? "inherited-policy" : "embedded-policy")])
            fields["expiration"] = info["expiration"] ?? .null
        }
        self.serviceAccounts[id] = .object(fields)
    }
}
