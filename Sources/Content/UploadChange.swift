package import Register
package import StoreModel

/// Opens a multipart upload in the record of its key, before ``ClusterFormat/archives``.
///
/// Its manifest exists and has the upload's reference when the change is proposed (rule R1).
/// Source: docs/protocol/content.md, "Multipart uploads".
package struct OpenUploadChange: RegisterChange {
    package enum Outcome: Hashable, Sendable {
        case opened(Upload)
        /// An earlier try of the request has opened this upload; nothing changes.
        case repeated(Upload)
        /// The key has the most open uploads, or its record has no room for another.
        ///
        /// Nothing changes.
        case full
    }

    /// The upload with its minimum ceiling.
    package let upload: Upload

    private let isFirstTry: Bool

    package init(_ upload: Upload, isFirstTry: Bool = false) {
        self.upload = upload
        self.isFirstTry = isFirstTry
    }

    package func apply(
        to value: RegisterValue?,
        ballot: Ballot
    ) throws(RecordError) -> ChangeDecision<Outcome> {
        var record = try ObjectRecord(value)
        if !self.isFirstTry, let key = self.upload.idempotencyKey,
            let first = record.uploads.filter({ $0.idempotencyKey == key })
                .max(by: { $0.initiated < $1.initiated })
        {
            return .keep(.repeated(first))
        }
        guard record.uploads.count < Limit.uploads else { return .keep(.full) }
        var upload = self.upload
        upload.ceiling = ballot.ceiling(atLeast: upload.ceiling)
        let place = record.uploads.firstIndex { upload.id < $0.id } ?? record.uploads.endIndex
        record.uploads.insert(upload, at: place)
        return record.decision(Outcome.opened(upload), orIfTooLong: .full).checked(
            after: value,
            at: ballot
        )
    }
}

/// Completes a multipart upload: adds its version as the newest one and closes the upload, in one
/// change, so that an upload creates at most one object.
///
/// Idempotent: the version stores the id of its upload.
package struct CompleteUploadChange: RegisterChange {
    package enum Outcome: Hashable, Sendable {
        /// The version exists now, or did before.
        case completed(Version)
        /// An earlier try of the request has taken effect; nothing changes.
        case repeated(RecentRequest)
        /// The upload is not open, and was not completed to this version; nothing changes.
        case notOpen
        case refused(WriteRefusal)
    }

    package let upload: UploadID
    /// The version with its minimum time and, if it names a manifest, its minimum ceiling.
    ///
    /// It is null if ``PutChange/version`` would be.
    package var version: Version
    package let condition: WriteCondition
    package var attempt: RequestTry?
    /// The manifest of an upload with a register, in which the completion is entered (rule U2).
    package var registered: ManifestID?

    /// - Precondition: the version has the id of an upload.
    package init?(_ version: Version, condition: WriteCondition) {
        guard let upload = version.upload else { return nil }
        self.upload = upload
        self.version = version
        self.condition = condition
    }

    package func apply(
        to value: RegisterValue?,
        ballot: Ballot
    ) throws(RecordError) -> ChangeDecision<Outcome> {
        let now = self.version.modified
        if let first = try value.firstTry(of: self.attempt, at: now) {
            return .keep(.repeated(first))
        }
        var record = try ObjectRecord(value)
        assert(self.version.upload == self.upload, "The version remembers its upload.")
        let isOpen =
            self.registered == nil
            ? record.upload(self.upload) != nil : !record.hasClosed(self.upload)
        guard isOpen else {
            return .keep(record.completion(of: self.version).map { .completed($0) } ?? .notOpen)
        }
        if let refusal = self.condition.refusal(on: record.current) {
            return .keep(.refused(refusal))
        }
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
        let version = record.add(self.version, at: ballot)
        assert(
            record.completion(of: self.version)?.id == version.id,
            "A repeated completion finds it."
        )
        let request = self.attempt.map {
            RecentRequest($0.key, .stored(source: nil), version, at: version.modified)
        }
        return record.decision(
            Outcome.completed(version),
            orIfTooLong: .refused(.tooManyVersions)
        ).checked(after: value, at: ballot).recording(request, after: value, at: now)
    }

    /// Adds the upload to the garbage list, where it proves the completion (rule U3).
    private func close(in record: inout ObjectRecord, at ballot: Ballot) -> ObjectRecord.Dropping {
        guard let manifest = self.registered else {
            return record.closeUpload(self.upload, at: ballot)
        }
        assert(self.upload.hasRegister, "Garbage collection closes the register.")
        guard record.garbage.count < Limit.garbage else { return .refused(.garbageFull) }
        record.garbage.append(
            Garbage(entry: .upload(self.upload), manifest: manifest, fence: ballot)
        )
        return .dropped
    }
}

/// Aborts a multipart upload in the record of its key.
package struct AbortUploadChange: RegisterChange {
    package enum Outcome: Hashable, Sendable {
        case aborted
        /// The upload is not open; nothing changes.
        case notOpen
        case refused(WriteRefusal)
    }

    package let upload: UploadID
    package let now: HybridTime

    package init(_ upload: UploadID, now: HybridTime) {
        self.upload = upload
        self.now = now
    }

    package func apply(
        to value: RegisterValue?,
        ballot: Ballot
    ) throws(RecordError) -> ChangeDecision<Outcome> {
        var record = try ObjectRecord(value)
        guard record.upload(self.upload) != nil else { return .keep(.notOpen) }
        switch record.closeUpload(self.upload, at: ballot) {
        case .dropped: break
        case .above(let ceiling): return .retry(above: ceiling)
        case .refused(let refusal): return .keep(.refused(refusal))
        }
        record.advance(to: self.now)
        return record.decision(Outcome.aborted).checked(after: value, at: ballot)
    }
}

extension ObjectRecord {
    /// The upload with this id, if it is open.
    package func upload(_ id: UploadID) -> Upload? { self.uploads.first { $0.id == id } }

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

    /// Closes an upload; its reference goes to the garbage list with the ballot of the change as
    /// fence.
    ///
    /// - Precondition: the upload is open.
    mutating func closeUpload(_ id: UploadID, at ballot: Ballot) -> Dropping {
        guard let place = self.uploads.firstIndex(where: { $0.id == id }) else {
            preconditionFailure("No open upload \(id)")
        }
        let upload = self.uploads[place]
        guard self.garbage.count < Limit.garbage else { return .refused(.garbageFull) }
        guard ballot > upload.ceiling else { return .above(upload.ceiling) }
        self.garbage.append(
            Garbage(entry: .upload(id), manifest: upload.manifest, fence: ballot)
        )
        self.uploads.remove(at: place)
        return .dropped
    }
}
