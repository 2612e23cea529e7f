package import StoreModel

/// Requests a page of a node's rows.
///
///     what u8 (1 objects, 2 buckets, 3 garbage, 4 tombstones, 5 damaged, 6 unconfirmed,
///     7 contents, 8 chunk manifests, 10 parts, 11 part rows, 12 manifests, 13 versions, 14 for lifecycle,
///     15 snapshot, 16 changed, 17 revised, 19 uploads, 20 import states, 21 overriding upstream, 22 outboxes,
///     23 dead letters, 24 unreplicated, 25 replicating, 26 public objects)
///     | parameters of the subject | after? | limit u32
///
/// Byte strings have a u32 length; optional ones a u8 for presence first.
package struct ScanRequest: Hashable, Sendable, BinaryRecord {
    package enum Subject: Hashable, Sendable {
        /// Keys of a bucket that begin with `prefix` and come after `after`.
        ///
        /// With a delimiter each group that shares a common prefix is reported up to its first live key, and nothing of
        /// a group that `after` is the prefix of. Tombstones inside groups are reported, too: a deletion that failed
        /// may have left one on a single replica, and none of the others that reply may have the object
        /// (docs/protocol/registers.md, "Listing").
        case objects(BucketID, prefix: [UInt8], delimiter: [UInt8]?)
        /// Uploads of a bucket, selected likewise.
        ///
        /// Prefix, delimiter and names are encoded (``UploadRowName``).
        case uploads(BucketID, prefix: [UInt8], delimiter: [UInt8]?)
        /// Objects of a bucket with versions, delete markers among them, selected as ``objects(_:prefix:delimiter:)``.
        case versions(BucketID, prefix: [UInt8], delimiter: [UInt8]?)
        /// Objects of a bucket whose keys begin with `prefix`, with what lifecycle rules need.
        case forLifecycle(BucketID, prefix: [UInt8])
        /// Objects that the snapshot which closes a generation shows, selected likewise.
        case snapshot(BucketID, UInt64, prefix: [UInt8], delimiter: [UInt8]?)
        /// Keys that have changed since that snapshot: see ``ObjectRecord/difference(from:)``.
        case changed(BucketID, UInt64, prefix: [UInt8])
        /// Objects with revisions, of one bucket or of all; these are reported without content.
        case revised(BucketID?)
        /// Objects whose events wait, of one bucket or of all; their outboxes are reported.
        case outboxes(BucketID?)
        /// The dead letters of one subscription or of all; their names are encoded `EventID`s.
        case deadLetters(SubscriptionID?)
        /// Keys of a bucket whose `PendingReplication` has failed, or has not; it is reported.
        case unreplicated(BucketID, failed: Bool)
        /// The same for all buckets; the names are the keys of rows.
        case replicating(failed: Bool)
        /// Keys of a bucket that have an import state, also those without versions: ``ListedImportState``.
        case importStates(BucketID)
        /// Keys of a bucket, without content; those count as live whose record has a version with a public ACL.
        case publicObjects(BucketID)
        /// Keys for which the source of a live import does not answer, selected as objects are.
        ///
        /// Deleted ones count as live: see `ObjectRecord.listedDuringImport`.
        case overridingUpstream(BucketID, prefix: [UInt8], delimiter: [UInt8]?)
        /// Parts of an upload, by number.
        case parts(BucketID, UploadID)
        /// Parts of any upload of any bucket, by upload and number; their records are reported.
        case partRows
        /// Buckets by name.
        case buckets
        /// Rows of any register that list content to be deleted.
        case garbage
        /// Rows of any register whose value is a tombstone with a round below this, oldest first.
        case tombstones(before: UInt64)
        /// Damaged rows: those that earlier reads have found, or all, for which every row is read.
        case damaged(all: Bool)
        /// Manifests with references that no orphan search has confirmed; their records are reported.
        case unconfirmed
        /// Objects of any bucket that name a manifest, or have several versions.
        case contents
        /// Manifests of which the node has chunks; these are no register rows.
        case chunkManifests
        /// Manifests in order, deleted ones included, each with its record.
        case manifests

        /// The keys below a common prefix, one by one.
        package func below(_ prefix: [UInt8]) -> Subject {
            switch self {
            case .objects(let bucket, _, _): .objects(bucket, prefix: prefix, delimiter: nil)
            case .uploads(let bucket, _, _):
                .uploads(bucket, prefix: prefix, delimiter: nil)
            case .versions(let bucket, _, _): .versions(bucket, prefix: prefix, delimiter: nil)
            case .overridingUpstream(let bucket, _, _): .overridingUpstream(bucket, prefix: prefix, delimiter: nil)
            case .snapshot(let bucket, let generation, _, _):
                .snapshot(bucket, generation, prefix: prefix, delimiter: nil)
            default: self
            }
        }

        /// Whether clients list these rows.
        package var isListing: Bool {
            switch self {
            case .objects, .versions, .uploads, .snapshot, .changed, .importStates, .overridingUpstream, .deadLetters:
                true
            default: false
            }
        }

        /// This subject with its prefix and delimiter shortened to fit into a message.
        fileprivate var bounded: Subject {
            switch self {
            case .objects(let bucket, let prefix, let delimiter):
                .objects(bucket, prefix: prefix.bounded, delimiter: delimiter?.bounded)
            case .uploads(let bucket, let prefix, let delimiter):
                .uploads(bucket, prefix: prefix.bounded, delimiter: delimiter?.bounded)
            case .versions(let bucket, let prefix, let delimiter):
                .versions(bucket, prefix: prefix.bounded, delimiter: delimiter?.bounded)
            case .overridingUpstream(let bucket, let prefix, let delimiter):
                .overridingUpstream(bucket, prefix: prefix.bounded, delimiter: delimiter?.bounded)
            case .snapshot(let bucket, let generation, let prefix, let delimiter):
                .snapshot(bucket, generation, prefix: prefix.bounded, delimiter: delimiter?.bounded)
            default: self
            }
        }
    }

    /// Longest ``after``: a round and the longest key of a row.
    package static let longestMarker = 8 + RegisterKey.longestRow

    package let subject: Subject
    /// Only rows after this: an object's key, a common prefix, a bucket's name, a row's key, a part's number and its
    /// object's key, for tombstones a round (u64) and a row's key, for chunk manifests a manifest's id.
    package let after: [UInt8]?
    /// 1 to ``Limit/scanRows``.
    package let limit: Int

    /// The common prefix of a row's name; nil if the row is an entry of its own.
    package func group(of name: [UInt8]) -> [UInt8]? {
        switch self.subject {
        case .objects(_, let prefix, let delimiter?), .overridingUpstream(_, let prefix, let delimiter?),
            .versions(_, let prefix, let delimiter?), .snapshot(_, _, let prefix, let delimiter?):
            CommonPrefix.of(name, prefix: prefix, delimiter: delimiter)
        case .uploads(_, let prefix, let delimiter?):
            CommonPrefix.of(UploadRowName.key(of: name), prefix: prefix, delimiter: delimiter)
        default: nil
        }
    }

    /// Cuts prefix, delimiter and marker to ``longestMarker`` bytes: no key is longer, so the result is the same.
    package init(_ subject: Subject, after: [UInt8]?, limit: Int) {
        precondition((1...Limit.scanRows).contains(limit))
        self.subject = subject.bounded
        self.after = after?.bounded
        self.limit = limit
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        func text(_ reader: inout ByteReader) throws(RecordError) -> [UInt8] {
            try reader.readBytes(limit: Self.longestMarker)
        }
        func selection(_ subject: (BucketID, [UInt8], [UInt8]?) -> Subject) throws(RecordError) -> Subject {
            try subject(BucketID(from: &reader), text(&reader), reader.readOptional(text))
        }
        let what: UInt8 = try reader.read()
        switch what {
        case 1: self.subject = try selection(Subject.objects)
        case 13: self.subject = try selection(Subject.versions)
        case 19: self.subject = try selection(Subject.uploads)
        case 21: self.subject = try selection(Subject.overridingUpstream)
        case 14:
            self.subject = .forLifecycle(try BucketID(from: &reader), prefix: try text(&reader))
        case 15:
            let bucket = try BucketID(from: &reader)
            let prefix = try text(&reader)
            let delimiter = try reader.readOptional(text)
            self.subject = .snapshot(bucket, try reader.read(), prefix: prefix, delimiter: delimiter)
        case 16:
            self.subject = .changed(try BucketID(from: &reader), try reader.read(), prefix: try text(&reader))
        case 17: self.subject = .revised(try reader.readOptional(BucketID.init(from:)))
        case 22: self.subject = .outboxes(try reader.readOptional(BucketID.init(from:)))
        case 23: self.subject = .deadLetters(try reader.readOptional(SubscriptionID.init(from:)))
        case 24:
            self.subject = .unreplicated(try BucketID(from: &reader), failed: try reader.readBool())
        case 25: self.subject = .replicating(failed: try reader.readBool())
        case 20: self.subject = .importStates(try BucketID(from: &reader))
        case 26: self.subject = .publicObjects(try BucketID(from: &reader))
        case 11: self.subject = .partRows
        case 10: self.subject = .parts(try BucketID(from: &reader), try UploadID(from: &reader))
        case 2: self.subject = .buckets
        case 3: self.subject = .garbage
        case 4: self.subject = .tombstones(before: try reader.read())
        case 5: self.subject = .damaged(all: try reader.readBool())
        case 6: self.subject = .unconfirmed
        case 7: self.subject = .contents
        case 8: self.subject = .chunkManifests
        case 12: self.subject = .manifests
        default: throw .unknownTag(what)
        }
        self.after = try reader.readOptional(text)
        self.limit = Int(try reader.read(UInt32.self))
        guard (1...Limit.scanRows).contains(self.limit) else { throw .invalid("scan limit") }
    }

    package func encode(into writer: inout ByteWriter) {
        func write(_ tag: UInt8, _ bucket: BucketID, _ prefix: [UInt8], _ delimiter: [UInt8]?) {
            writer.write(tag)
            bucket.encode(into: &writer)
            writer.writeBytes(prefix)
            writer.writeOptional(delimiter) { $0.writeBytes($1) }
        }
        switch self.subject {
        case .objects(let bucket, let prefix, let delimiter): write(1, bucket, prefix, delimiter)
        case .versions(let bucket, let prefix, let delimiter): write(13, bucket, prefix, delimiter)
        case .overridingUpstream(let bucket, let prefix, let delimiter): write(21, bucket, prefix, delimiter)
        case .uploads(let bucket, let prefix, let delimiter):
            write(19, bucket, prefix, delimiter)
        case .forLifecycle(let bucket, let prefix):
            writer.write(UInt8(14))
            bucket.encode(into: &writer)
            writer.writeBytes(prefix)
        case .snapshot(let bucket, let generation, let prefix, let delimiter):
            write(15, bucket, prefix, delimiter)
            writer.write(generation)
        case .changed(let bucket, let generation, let prefix):
            writer.write(UInt8(16))
            bucket.encode(into: &writer)
            writer.write(generation)
            writer.writeBytes(prefix)
        case .revised(let bucket):
            writer.write(UInt8(17))
            writer.writeOptional(bucket)
        case .outboxes(let bucket):
            writer.write(UInt8(22))
            writer.writeOptional(bucket)
        case .deadLetters(let subscription):
            writer.write(UInt8(23))
            writer.writeOptional(subscription)
        case .unreplicated(let bucket, let failed):
            writer.write(UInt8(24))
            bucket.encode(into: &writer)
            writer.write(failed)
        case .replicating(let failed):
            writer.write(UInt8(25))
            writer.write(failed)
        case .importStates(let bucket):
            writer.write(UInt8(20))
            bucket.encode(into: &writer)
        case .publicObjects(let bucket):
            writer.write(UInt8(26))
            bucket.encode(into: &writer)
        case .partRows: writer.write(UInt8(11))
        case .parts(let bucket, let upload):
            writer.write(UInt8(10))
            bucket.encode(into: &writer)
            upload.encode(into: &writer)
        case .buckets: writer.write(UInt8(2))
        case .garbage: writer.write(UInt8(3))
        case .tombstones(let round):
            writer.write(UInt8(4))
            writer.write(round)
        case .damaged(let all):
            writer.write(UInt8(5))
            writer.write(all)
        case .unconfirmed: writer.write(UInt8(6))
        case .contents: writer.write(UInt8(7))
        case .chunkManifests: writer.write(UInt8(8))
        case .manifests: writer.write(UInt8(12))
        }
        writer.writeOptional(self.after) { $0.writeBytes($1) }
        writer.write(UInt32(self.limit))
    }
}

extension [UInt8] {
    fileprivate var bounded: [UInt8] {
        self.count <= ScanRequest.longestMarker ? self : Array(self.prefix(ScanRequest.longestMarker))
    }
}

/// One row as a single replica has it, which may be outdated.
package struct ScannedRow: Hashable, Sendable, BinaryRecord {
    package enum Content: Hashable, Sendable {
        /// A tombstone, or a record without what the subject asks for.
        case deleted
        /// What the subject asks for: the current version without its content, an open upload or the list of versions
        /// without their metadata, the record of a part or of a bucket, the record of an object without its content and
        /// metadata.
        case live([UInt8])
        /// This replica's row is damaged.
        case corrupt
        /// A rename or a completion is pending: what clients see depends on another register.
        case undecided
    }

    package let key: RegisterKey
    package let accepted: Ballot
    package let content: Content

    package init(key: RegisterKey, accepted: Ballot, content: Content) {
        self.key = key
        self.accepted = accepted
        self.content = content
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.key = try RegisterKey(from: &reader)
        self.accepted = try Ballot(from: &reader)
        switch try reader.read(UInt8.self) {
        case 0: self.content = .deleted
        case 1: self.content = .live(try reader.readBytes(limit: Limit.registerValueBytes))
        case 2: self.content = .corrupt
        case 3: self.content = .undecided
        case let tag: throw .unknownTag(tag)
        }
    }

    package func encode(into writer: inout ByteWriter) {
        self.key.encode(into: &writer)
        self.accepted.encode(into: &writer)
        switch self.content {
        case .deleted: writer.write(UInt8(0))
        case .live(let record):
            writer.write(UInt8(1))
            writer.writeBytes(record)
        case .corrupt: writer.write(UInt8(2))
        case .undecided: writer.write(UInt8(3))
        }
    }
}

/// The reply to a scan: rows in order.
package struct ScanPage: Hashable, Sendable, BinaryRecord {
    package let rows: [ScannedRow]
    /// Where the next page starts; nil if the node has reported all it has in the range.
    ///
    /// The node has reported everything up to here and nothing beyond.
    package let next: [UInt8]?
    /// Rows below this ballot are chosen, or were accepted before the node's layout became joint.
    ///
    /// Zero if that is not known. Not part of the binary form: a reply has it after the page.
    package var switchBallot = Ballot.zero

    package init(rows: [ScannedRow], next: [UInt8]?, switchBallot: Ballot = .zero) {
        self.switchBallot = switchBallot
        self.rows = rows
        self.next = next
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.rows = try reader.readList(limit: Limit.scanRows)
        self.next = try reader.readOptional { reader throws(RecordError) in
            try reader.readBytes(limit: ScanRequest.longestMarker)
        }
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeList(self.rows)
        writer.writeOptional(self.next) { $0.writeBytes($1) }
    }
}
