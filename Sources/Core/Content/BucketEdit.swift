package import Register
package import StoreModel

/// A change of the record of an active bucket by a pure function; recovery points and web sites use it.
///
/// A step of a round changes documents and snapshots together. An edit of a document that binds writes starts the next
/// generation.
package struct BucketEdit: RegisterChange {
    package enum Outcome: Sendable {
        /// The record afterwards.
        case edited(BucketRecord)
        /// The function has returned false for this record.
        case refused(BucketRecord)
        /// The bucket is paused, gone, or being deleted.
        case inactive
    }

    private let bucket: BucketID
    private let edit: @Sendable (inout BucketRecord) -> Bool

    /// `edit` may be called more than once; it returns false to leave the record as it is.
    package init(of bucket: BucketID, _ edit: @escaping @Sendable (inout BucketRecord) -> Bool) {
        self.bucket = bucket
        self.edit = edit
    }

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Outcome> {
        guard let body = value?.body else { return .keep(.inactive) }
        let old = try BucketRecord(decoding: body)
        guard old.generation < .max - 1 else { throw .invalid("generation") }
        guard old.id == self.bucket, old.state == .active else { return .keep(.inactive) }
        var record = old
        guard self.edit(&record) else { return .keep(.refused(old)) }
        guard record != old else { return .keep(.edited(old)) }
        assert(record.generation == old.generation, "Only this change starts a generation.")
        try record.settings.checkDocuments(changedFrom: old.settings)
        let bindsWrites = BucketDocument.Kind.allCases.contains {
            $0.traits.bindsWrites && record.settings[$0] != old.settings[$0]
        }
        if bindsWrites { record.generation += 1 }
        return .write(body: record.encoded, hasGarbage: false, .edited(record))
    }
}
