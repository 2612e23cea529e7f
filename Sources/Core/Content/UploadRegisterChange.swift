package import Register
package import StoreModel

/// A transition of an upload's register; one that the state does not allow changes nothing.
///
/// Source: docs/protocol/uploads.md.
package enum UploadRegisterChange: RegisterChange {
    /// Creates the register, with the upload's minimum ceiling, unless it exists or did (rule U1).
    case create(Upload)
    /// Enters a completion of an open upload, or raises its ceiling (rule U2).
    case enter(UploadRecord.Completion)
    /// Removes this completion, whose version can no longer be added (rule U5).
    case reopen(UploadRecord.Completion)
    /// Closes an upload without a completion (rule U6).
    case abort(at: HybridTime)
    /// Closes an upload that is completed (rule U4), or whose bucket is deleted.
    case close(at: HybridTime)
    /// Replaces a closed upload by a tombstone, after its parts were removed.
    case remove
    /// Replaces the wrapped key of an upload that is not closed: same key, newer cluster key.
    case rewrap(WrappedKey)
    /// Changes nothing.
    case keep

    package struct Outcome: Hashable, Sendable {
        package let isApplied: Bool
        /// The record afterwards; nil if there is none.
        package let record: UploadRecord?
    }

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Outcome> {
        guard var record = try UploadRecord(value) else {
            guard case .create(var upload) = self, value?.changeNumber ?? 0 == 0 else {
                return .keep(Outcome(isApplied: false, record: nil))
            }
            upload.ceiling = ballot.ceiling(atLeast: upload.ceiling)
            return Self.write(UploadRecord(upload))
        }
        let wasClosed = record.isClosed
        switch (self, record.state) {
        case (.enter(let new), .open): record.state = .completing(new)
        case (.enter(let new), .completing(let old)) where new.version == old.version:
            record.state = .completing(new.ceiling > old.ceiling ? new : old)
        case (.reopen(let fenced), .completing(let entered)) where fenced == entered:
            record.state = .open
        case (.abort(let time), .open), (.close(let time), .open), (.close(let time), .completing):
            guard ballot > record.upload.ceiling else {
                return .retry(above: record.upload.ceiling)
            }
            record.state = .closed(fence: ballot, at: time)
        case (.rewrap(let key), .open), (.rewrap(let key), .completing): record.upload.key = key
        case (.remove, .closed): return Self.write(nil)
        default: return .keep(Outcome(isApplied: false, record: record))
        }
        assert(!wasClosed, "A closed upload stays closed.")
        return Self.write(record)
    }

    private static func write(_ record: UploadRecord?) -> ChangeDecision<Outcome> {
        let body = record?.encoded
        assert(body.flatMap { try? UploadRecord(decoding: $0) } == record, "The written record can be decoded.")
        return .write(
            body: body,
            hasGarbage: record?.isClosed ?? false,
            nextAbove: record?.upload.ceiling ?? .zero,
            Outcome(isApplied: true, record: record)
        )
    }
}

/// Chooses one upload id for all tries of a request, in the register of the upload's key.
///
/// The outcome is the id of the earlier try, if there is one. Source: docs/protocol/uploads.md, "Retries".
package struct ChooseUploadChange: RegisterChange {
    private let attempt: RequestTry
    private let request: RecentRequest

    package init(_ upload: UploadID, for attempt: RequestTry) {
        self.attempt = attempt
        self.request = RecentRequest(attempt.key, opened: upload)
    }

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<UploadID> {
        let now = self.request.time
        if let first = try value.firstTry(of: self.attempt, at: now) {
            return .keep(first.upload)
        }
        return try ObjectRecord(value).decision(self.request.upload).checked(after: value, at: ballot).recording(
            self.request,
            after: value,
            at: now
        )
    }
}
