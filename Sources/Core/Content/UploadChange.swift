package import Register
package import StoreModel

/// Completes a multipart upload: adds its version as the newest one and closes the upload, in one change, so that an
/// upload creates at most one object.
///
/// Idempotent: the version stores the id of its upload.
package struct CompleteUploadChange: RegisterChange {
    package enum Outcome: Hashable, Sendable {
        /// The version exists now, or did before.
        case completed(Version)
        /// An earlier try of the request has taken effect; nothing changes.
        case repeated(RecentRequest)
        /// The upload was completed to another version; nothing changes.
        case notOpen
        /// The condition holds, but the key has changed since the upload was opened.
        case keyChanged
        case refused(WriteRefusal)
    }

    package let upload: UploadID
    /// The version with its minimum time and, if it names a manifest, its minimum ceiling.
    ///
    /// It is null if ``PutChange/version`` would be.
    package var version: Version
    package var condition: WriteCondition
    package var attempt: RequestTry?
    /// What the key must still have if the completion has a condition.
    package var base = Upload.Base.unknown
    /// Whether the key's object must have the tags of ``version``.
    package var needsSameTags = false
    /// The manifest of the upload's parts.
    package let manifest: ManifestID

    /// - Precondition: the version has the id of an upload.
    package init?(_ version: Version, manifest: ManifestID, condition: WriteCondition) {
        guard let upload = version.upload else { return nil }
        self.manifest = manifest
        self.upload = upload
        self.version = version
        self.condition = condition
    }

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Outcome> {
        let now = self.version.modified
        if let first = try value.firstTry(of: self.attempt, at: now) {
            return .keep(.repeated(first))
        }
        var record = try ObjectRecord(value)
        assert(self.version.upload == self.upload, "The version remembers its upload.")
        guard !record.hasClosed(self.upload) else {
            return .keep(record.completion(of: self.version).map { .completed($0) } ?? .notOpen)
        }
        if let refusal = self.condition.refusal(in: record) ?? self.condition.refusal(on: record.current) {
            return .keep(.refused(refusal))
        }
        if self.condition != .none, self.base.isOutdated(by: record) { return .keep(.keyChanged) }
        if self.needsSameTags, Set(record.current?.tags ?? []) != Set(self.version.tags) {
            return .keep(.refused(.preconditionFailed))
        }
        let added = record.withValidTime(self.version)
        for dropping in [
            self.close(in: &record, at: ballot),
            record.makeRoom(for: self.version, at: ballot),
        ] {
            switch dropping {
            case .dropped: break
            case .above(let ceiling): return .retry(above: ceiling)
            case .refused(let refusal): return .keep(.refused(refusal))
            }
        }
        let version = record.add(added, at: ballot)
        assert(record.completion(of: self.version)?.id == version.id, "A repeated completion finds it.")
        let request = self.attempt.map {
            RecentRequest($0.key, .stored(source: nil), version, at: version.modified)
        }
        return record.decision(Outcome.completed(version), orIfTooLong: .refused(.tooManyVersions)).checked(
            after: value,
            at: ballot
        ).recording(request, after: value, at: now)
    }

    /// Adds the upload to the garbage list, where it proves the completion (rule U3).
    private func close(in record: inout ObjectRecord, at ballot: Ballot) -> ObjectRecord.Dropping {
        guard record.garbage.count < Limit.garbage else { return .refused(.garbageFull) }
        record.garbage.append(Garbage(entry: .upload(self.upload), manifest: self.manifest, fence: ballot))
        return .dropped
    }
}

extension ObjectRecord {

    /// Whether the upload is in the garbage list.
    package func hasClosed(_ upload: UploadID) -> Bool {
        self.garbage.contains { $0.entry == .upload(upload) }
    }

    /// The version that an earlier completion of the same upload with the same parts has created.
    package func completion(of version: Version) -> Version? {
        self.versions.first {
            $0.upload != nil && $0.upload == version.upload && $0.etag == version.etag
        }
    }
}
