import AdminAPI
import StoreModel

/// Body of `PUT /v1/imports/BUCKET`, and of the request for its plan.
package struct ImportRequest: Sendable, Codable {
    package var remote: String
    /// The name of the source bucket at the remote.
    package var source: String
    /// Whether old versions and delete markers are imported, too; this cannot change once the import has begun.
    package var versions: Bool?
    /// Whether the import is live, so that clients see the source's keys at once; this cannot change once the import
    /// has begun.
    package var live: Bool?
    /// The user who will own the target bucket; by default root.
    package var owner: String?
    /// In a request for a plan: the field `next` of the previous page.
    package var after: String?
    /// In a request for a plan: whether the headers of each object on this page of the source's list are fetched, to
    /// find problems before the import.
    ///
    /// For the first page they are always fetched.
    package var inspect: Bool?

    package init(remote: String, source: String) {
        self.remote = remote
        self.source = source
    }
}

/// Body of `POST /v1/imports/BUCKET/keys`.
package struct NamedKeys: Sendable, Codable, AuditedBody {
    package static let countMax = 500

    /// The keys, percent-encoded; at most ``countMax``.
    package var keys: [String]

    package init(keys: [String]) { self.keys = keys }

    /// The audit log gets this request without its keys, which may be the names of all objects in a bucket.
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

    /// The lowest bandwidth limit, in bytes per second; stores abort a download that is slower.
    package static let rateMin: UInt64 = 64 << 10

    package var mode: Mode
    /// The bandwidth limit for reading content from the source; at least ``rateMin``.
    package var bytesPerSecond: UInt64?
    /// The number of keys that the plan has counted.
    ///
    /// With it the job does not count the keys again; it is used only to show progress.
    package var totalKeys: UInt64?
    package var totalBytes: UInt64?
    /// Whether keys that have vanished from the source are deleted in this cluster, too.
    ///
    /// This applies only to a run in the mode `finish`, which ends the import.
    package var delete: Bool?
    /// Whether a run with the mode `finish` ends the import despite the failures that the run before it has reported.
    package var acceptLoss: Bool?
    /// Whether a finish lets the imported lifecycle rules act, although those of the source have changed since.
    package var acceptOldLifecycle: Bool?
    /// Whether a finish ends the import although the remote's key may not read the locks of objects.
    package var acceptHiddenLocks: Bool?
    /// Whether a finish ends the import although its policy or imported users may allow more than at the source.
    package var acceptWiderRights: Bool?
    /// In a request to finish an import: whether the import ends even if objects have the problem `OpaqueETag`.
    ///
    /// The ETag of such an object looks like an MD5 but is not the MD5 of its content, so the object may be damaged at
    /// the source.
    package var acceptOpaqueEtags: Bool?
    /// Whether the administrator confirms that every key which MinIO omits from its listings has been given to the
    /// import by name.
    ///
    /// A request with the mode `finish` is refused without this confirmation if the source is MinIO. Other modes ignore
    /// the field.
    package var keysComplete: Bool?

    package init(mode: Mode) { self.mode = mode }
}

/// Body of `POST /v1/remotes/NAME/users`.
package struct UserImportRequest: Sendable, Codable {
    /// Whether only the plan is returned.
    package var dryRun: Bool
    /// Whether the secrets may come from another machine without TLS.
    package var allowHttp: Bool?
    /// Whether the import goes on although its report has `widerRights`.
    package var acceptWiderRights: Bool?
    /// Buckets here that are about to be imported from the remote, so that its users are meant to reach them.
    package var targets: [String]?

    package init(dryRun: Bool) { self.dryRun = dryRun }
}
