/// A precondition of a conditional write, evaluated inside the change itself.
package enum WriteCondition: Hashable, Sendable {
    case none
    /// `If-None-Match: *`.
    case absent
    /// `If-Match`: the ETag without quotes. Without an object the write fails with `objectNotFound`.
    case matches(etag: String)
    /// The conditions of a deletion.
    case expects(ExpectedVersion)
    /// The version or delete marker equals this one in every field; nil if there must be none.
    ///
    /// Jobs use it, under ``ClusterFormat/second`` only. The version is ``Version/comparable``.
    indirect case unchanged(Version?)
    /// The current version was last changed in one of these generations: ``ObjectRecord/since``.
    ///
    /// Rollbacks use it. Only ``refusal(in:)`` evaluates it.
    case changed(in: Range<UInt64>)
    /// The newest version has this id, whatever its lock is; otherwise like ``changed(in:)``.
    case newest(VersionID?)
    /// The object is the replica of this version of another cluster.
    case replica(of: VersionID)
}

/// The expected state of the version that a deletion removes or hides.
///
/// Source: S3 API Reference, "DeleteObject" and "ObjectIdentifier".
package struct ExpectedVersion: Hashable, Sendable {
    /// Without quotes; nil for any.
    package var etag: String?
    /// Whether the version must exist (`If-Match: *`); otherwise deleting an absent one succeeds.
    package var isRequired: Bool
    /// In bytes; nil for any.
    package var size: UInt64?
    /// In whole seconds since 1970, as HTTP writes times; nil for any.
    package var modifiedSeconds: UInt64?

    package init(etag: String? = nil, isRequired: Bool, size: UInt64? = nil, modifiedSeconds: UInt64? = nil) {
        self.etag = etag
        self.isRequired = isRequired
        self.size = size
        self.modifiedSeconds = modifiedSeconds
    }

    fileprivate func isMet(etag: String, size: UInt64?, modified: HybridTime?) -> Bool {
        (self.etag ?? etag) == etag && (self.size ?? size) == size
            && (self.modifiedSeconds ?? modified?.seconds) == modified?.seconds
    }
}

extension WriteCondition {
    /// The refusal by a condition on the whole record; nil if it holds, or is of another kind.
    package func refusal(in record: ObjectRecord) -> WriteRefusal? {
        switch self {
        case .changed(let generations):
            generations.contains(record.since) ? nil : .preconditionFailed
        case .newest(let id): record.newest?.id == id ? nil : .preconditionFailed
        default: nil
        }
    }

    /// The refusal of a write that follows, removes or hides `version`; nil if the condition holds.
    ///
    /// A delete marker counts as no object, except for ``unchanged(_:)``.
    package func refusal(on version: Version?) -> WriteRefusal? {
        if case .unchanged(let expected) = self {
            return version?.comparable == expected ? nil : .preconditionFailed
        }
        if case .replica(let id) = self {
            return version?.replica?.version == id && version?.isMarker == false ? nil : .preconditionFailed
        }
        guard let version, !version.isMarker else {
            return self.refusal(onETag: nil, size: nil, modified: nil)
        }
        return self.refusal(onETag: version.etag, size: version.size, modified: version.lastModified)
    }

    /// The refusal of a write, given the current version's fields; nil if the condition holds.
    ///
    /// All three fields are nil if there is none. They never show that a version is unchanged.
    package func refusal(onETag current: String?, size: UInt64?, modified: HybridTime?) -> WriteRefusal? {
        switch self {
        case .none, .changed, .newest: return nil
        case .unchanged, .replica: return .preconditionFailed
        case .absent: return current == nil ? nil : .preconditionFailed
        case .matches(let etag):
            guard let current else { return .targetMissing }
            return current == etag ? nil : .preconditionFailed
        case .expects(let expected):
            guard let current else { return expected.isRequired ? .targetMissing : nil }
            let isMet = expected.isMet(etag: current, size: size, modified: modified)
            return isMet ? nil : .preconditionFailed
        }
    }
}

/// Why a change of an object was refused, and nothing written.
package enum WriteRefusal: Hashable, Sendable {
    /// The condition is false.
    case preconditionFailed
    /// The condition needs an object, and there is none.
    case targetMissing
    /// The key has too many dropped references that are not released yet, or too many masks.
    case garbageFull
    /// The record has ``Limit/objectVersions``, or ``Limit/objectRecordBytes``.
    case tooManyVersions
    /// A retention or a legal hold protects the version.
    case locked
    /// The version has a retention, and no majority of members has confirmed the time.
    case timeUnconfirmed

    /// Whether the change may succeed after garbage collection or a compaction.
    package var isForRoom: Bool { self == .garbageFull || self == .tooManyVersions }
}
