/// The keys of a bucket that begin with a prefix.
///
///     bucket name: text | prefix: text
package struct KeyPrefix: Hashable, Sendable, BinaryRecord, CustomStringConvertible {
    package let bucket: BucketName
    /// UTF-8, at most ``Limit/keyBytes``; empty for the whole bucket.
    package let bytes: [UInt8]

    /// - Returns: nil if the prefix is longer than a key.
    package init?(_ prefix: String, in bucket: BucketName) {
        guard prefix.utf8.count <= Limit.keyBytes else { return nil }
        self.bucket = bucket
        self.bytes = Array(prefix.utf8)
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.bucket = try BucketName(from: &reader)
        self.bytes = Array(try reader.readString(limit: Limit.keyBytes).utf8)
    }

    package func encode(into writer: inout ByteWriter) {
        self.bucket.encode(into: &writer)
        writer.writeBytes(self.bytes)
    }

    /// The prefix of the folder with this name: `a` is `a/`, so that `ab` is no part of it.
    package static func folder(_ name: String) -> String {
        name.isEmpty || name.utf8.last == UInt8(ascii: "/") ? name : name + "/"
    }

    package var text: String { String(decoding: self.bytes, as: UTF8.self) }

    package var description: String { "\(self.bucket)/\(self.text)" }
}

/// What a job does, as its request has asked for it.
///
/// Bytes: docs/format/records.md, "Jobs".
package struct JobDefinition: Hashable, Sendable, BinaryRecord {
    package enum Operation: UInt8, Hashable, Sendable, BinaryRecord, CaseIterable {
        case copy = 1
        case move = 2
        case delete = 3
        /// Restores keys of a bucket to what a snapshot shows.
        case rollback = 4
        /// Fills a new bucket with the objects of a snapshot.
        case fork = 5
        /// Fills a bucket from another store; that bucket stands in the place of the source.
        case `import` = 6
    }

    /// What happens to an object that a target key has when the job starts.
    package enum Existing: UInt8, Hashable, Sendable, BinaryRecord, CaseIterable {
        case replace = 1
        case keep = 2
        /// It is kept if ETag, size, metadata, tags and storage class are those of the copy.
        case replaceIfDifferent = 3
    }

    package let operation: Operation
    package let source: KeyPrefix
    /// Nil exactly for a deletion, a rollback and an import.
    package let target: KeyPrefix?
    /// Whether the prefixes are whole keys: the job concerns one object.
    package var isSingleKey = false
    /// Whether old versions and delete markers are included.
    package var includesVersions = false
    /// Whether the job only counts its keys.
    package var isDryRun = false
    /// Whether copies show the time of their sources; a move always asks for that.
    package var keepsTimes: Bool
    /// Whether a move fails at once if it has counted a ``PathBoundFormat``; needs ``ClusterFormat/fourth``.
    package var sparesTables = false
    /// Whether a rollback also restores rights that objects have lost since; needs ``ClusterFormat/fourth``.
    package var restoresRights = false
    package var existing = Existing.replace
    /// Nil keeps the storage class of each source.
    package var storageClass: StorageClass?

    /// The snapshot that a rollback or a fork reads; nil for other jobs.
    package var snapshot: JobSnapshot?

    /// - Precondition: there is a target exactly if the operation has one.
    package init(_ operation: Operation, _ source: KeyPrefix, to target: KeyPrefix? = nil) {
        precondition(operation.hasTarget == (target != nil), "The operation decides on a target.")
        self.operation = operation
        self.source = source
        self.target = target
        self.keepsTimes = operation == .move
    }

    /// Whether a key can be both a source and a target, which is not allowed.
    package var overlaps: Bool {
        guard let target = self.target, target.bucket == self.source.bucket else { return false }
        if self.isSingleKey { return target == self.source }
        return target.bytes.starts(with: self.source.bytes) || self.source.bytes.starts(with: target.bytes)
    }

    /// The target of a key that begins with the source's prefix; nil if it is empty or too long.
    package func targetKey(of key: ObjectKey) -> ObjectKey? {
        assert(key.bytes.starts(with: self.source.bytes), "The key is one of the job's.")
        return self.target.flatMap {
            ObjectKey($0.bytes + key.bytes.dropFirst(self.source.bytes.count))
        }
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.operation = try Operation(from: &reader)
        self.source = try KeyPrefix(from: &reader)
        self.target = self.operation.hasTarget ? try KeyPrefix(from: &reader) : nil
        self.isSingleKey = try reader.readBool()
        self.includesVersions = try reader.readBool()
        let flags: UInt8 = try reader.read()
        guard flags < 16 else { throw .unknownTag(flags) }
        self.isDryRun = flags & 1 != 0
        self.keepsTimes = flags & 2 != 0
        self.sparesTables = flags & 4 != 0
        self.restoresRights = flags & 8 != 0
        self.existing = try Existing(from: &reader)
        self.storageClass = try reader.readOptional()
        if self.operation.readsSnapshot { self.snapshot = try JobSnapshot(from: &reader) }
    }

    package func encode(into writer: inout ByteWriter) {
        self.operation.encode(into: &writer)
        self.source.encode(into: &writer)
        self.target?.encode(into: &writer)
        writer.write(self.isSingleKey)
        writer.write(self.includesVersions)
        let flags = [self.isDryRun, self.keepsTimes, self.sparesTables, self.restoresRights]
        writer.write(flags.reversed().reduce(UInt8(0)) { $0 << 1 | ($1 ? 1 : 0) })
        self.existing.encode(into: &writer)
        writer.writeOptional(self.storageClass)
        assert(self.operation.readsSnapshot == (self.snapshot != nil), "The operation decides.")
        self.snapshot?.encode(into: &writer)
    }
}

extension JobDefinition.Operation {
    fileprivate var hasTarget: Bool { self == .copy || self == .move || self == .fork }
    fileprivate var readsSnapshot: Bool { self == .rollback || self == .fork }
}

/// The snapshot of a rollback or a fork.
///
///     generation u64 | time u64 | last generation before the job u64 | is temporary flag
package struct JobSnapshot: Hashable, Sendable, BinaryRecord {
    /// The generation that it closes.
    package let generation: UInt64
    package let created: HybridTime
    /// A rollback spares the keys that have changed after this generation; at least ``generation``.
    package let through: UInt64
    /// Whether it was created for the job, and is deleted with its end.
    package let isTemporary: Bool

    package init(_ snapshot: Snapshot, through: UInt64? = nil, isTemporary: Bool = false) {
        self.generation = snapshot.generation
        self.created = snapshot.created
        self.through = through ?? snapshot.generation
        self.isTemporary = isTemporary
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.generation = try reader.read()
        self.created = try HybridTime(from: &reader)
        self.through = try reader.read()
        self.isTemporary = try reader.readBool()
        guard self.generation <= self.through, self.through < .max else {
            throw .invalid("generations of a job")
        }
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self.generation)
        self.created.encode(into: &writer)
        writer.write(self.through)
        writer.write(self.isTemporary)
    }

    /// The generations whose changes a rollback undoes.
    package var undone: Range<UInt64> { self.generation + 1..<self.through + 1 }
}

/// The sender of the request that has started a job, whose permissions the job has.
///
///     access key: text | user: text | context: u32 count, each name and value: text
package struct JobSender: Hashable, Sendable, BinaryRecord {
    /// The value of a condition key of policies, such as `aws:SourceIp`, or a session's token.
    package struct Attribute: Hashable, Sendable {
        package let name: String
        package let value: String

        package init(name: String, value: String) {
            self.name = name
            self.value = value
        }
    }

    /// The senders that share one turn, and one limit of jobs.
    package enum Party: Hashable, Sendable {
        /// The admin API, which no access key may hold up.
        case administrator
        case root
        /// All keys of the user with this canonical id.
        case user(String)
    }

    /// Attributes of one sender.
    package static let attributesMax = 32
    /// Names and values of all attributes, in bytes, together with the access key and the user.
    package static let textBytesMax = 8 << 10

    package let accessKey: String
    /// The user's canonical id; empty for the root user.
    package let user: String
    /// Empty once the job has ended.
    package var context: [Attribute]

    package var party: Party {
        self.accessKey.isEmpty ? .administrator : self.user.isEmpty ? .root : .user(self.user)
    }

    /// - Returns: nil if there are too many attributes, or their text is too long.
    package init?(accessKey: String, user: String, context: [Attribute] = []) {
        let texts = [accessKey, user] + context.flatMap { [$0.name, $0.value] }
        guard context.count <= Self.attributesMax, texts.reduce(0, { $0 + $1.utf8.count }) <= Self.textBytesMax else {
            return nil
        }
        self.accessKey = accessKey
        self.user = user
        self.context = context
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.accessKey = try reader.readString(limit: Self.textBytesMax)
        self.user = try reader.readString(limit: Self.textBytesMax)
        self.context = try reader.readList(limit: Self.attributesMax) { reader throws(RecordError) in
            Attribute(
                name: try reader.readString(limit: Self.textBytesMax),
                value: try reader.readString(limit: Self.textBytesMax)
            )
        }
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeString(self.accessKey)
        writer.writeString(self.user)
        writer.writeList(self.context) { writer, attribute in
            writer.writeString(attribute.name)
            writer.writeString(attribute.value)
        }
    }
}
