import AdminAPI
import StoreModel

/// Body of `PUT /v1/imports/BUCKET`, and of the request for its plan.
package struct ImportRequest: Sendable, Codable {
    package var remote: String
    /// The bucket of the remote.
    package var source: String
    /// Whether old versions and delete markers move, too; the beginning of a move fixes that.
    package var versions: Bool?
    /// Whether clients see the keys of the source at once; the beginning fixes that, too.
    package var live: Bool?
    /// The user who owns the bucket; by default root.
    package var owner: String?
    /// For a plan: the `next` of the page before.
    package var after: String?
    /// For a plan: whether the objects of this page are inspected; those of the first one are.
    package var inspect: Bool?

    package init(remote: String, source: String) {
        self.remote = remote
        self.source = source
    }
}

/// Body of `POST /v1/imports/BUCKET/keys`.
package struct NamedKeys: Sendable, Codable, AuditedBody {
    package static let countMax = 500

    /// At most ``countMax`` keys, percent-encoded.
    package var keys: [String]

    package init(keys: [String]) { self.keys = keys }

    /// The audit log is no place for the names of all objects.
    package var withoutSecrets: Self { NamedKeys(keys: []) }
}

/// Body of `POST /v1/imports/BUCKET/run`.
package struct RunRequest: Sendable, Codable {
    package enum Mode: String, Sendable, Codable, CaseIterable {
        case copy, check, finish, abandon

        var stored: ImportRun.Mode {
            switch self {
            case .copy: .copy
            case .check: .check
            case .finish: .finish
            case .abandon: .abandon
            }
        }
    }

    /// Stores end a download that is slower, in bytes per second.
    package static let rateMin: UInt64 = 64 << 10

    package var mode: Mode
    /// The limit of the content that is read; at least ``rateMin``.
    package var bytesPerSecond: UInt64?
    /// The sums of the plan, which spare the job its own count; they only serve the progress.
    package var totalKeys: UInt64?
    package var totalBytes: UInt64?
    /// For a finish: whether keys that have vanished from the source are deleted.
    package var delete: Bool?
    /// For a finish: whether the move ends although keys fail.
    package var acceptLoss: Bool?
    /// For a finish: whether the move ends although objects have the problem `OpaqueETag`.
    package var acceptOpaqueEtags: Bool?
    /// For a finish from MinIO: that all keys which its lists omit have been named.
    package var keysComplete: Bool?

    package init(mode: Mode) { self.mode = mode }
}

/// Body of `POST /v1/remotes/NAME/users`.
package struct UserImportRequest: Sendable, Codable {
    /// Whether only the plan is returned.
    package var dryRun: Bool

    package init(dryRun: Bool) { self.dryRun = dryRun }
}
