/// Lifecycle rules of a bucket: when versions expire and uploads are aborted.
///
///     version u8 = 1 | varies by storage class flag | rules: u32 count, each
///
/// Source: S3 API Reference, "PutBucketLifecycleConfiguration".
package struct LifecycleRules: Hashable, Sendable, BinaryRecord {
    /// In the order of the request, at most ``Limit/lifecycleRules``, with distinct ids.
    package let rules: [LifecycleRule]
    /// The client's setting for the smallest object that changes its storage class.
    ///
    /// No object does; it is stored because clients compare what they read with what they wrote.
    package var variesByStorageClass: Bool

    /// - Precondition: at most ``Limit/lifecycleRules``, with distinct ids.
    package init(_ rules: [LifecycleRule], variesByStorageClass: Bool = false) {
        precondition(rules.count <= Limit.lifecycleRules, "Rules are bounded.")
        precondition(Set(rules.map { ExactText($0.id) }).count == rules.count, "Rule ids are distinct.")
        self.rules = rules
        self.variesByStorageClass = variesByStorageClass
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let version: UInt8 = try reader.read()
        guard version == 1 else { throw .unsupportedVersion(version) }
        self.variesByStorageClass = try reader.readBool()
        self.rules = try reader.readList(limit: Limit.lifecycleRules)
        guard Set(self.rules.lazy.map(\.id).map(ExactText.init)).count == self.rules.count else {
            throw .invalid("ids of lifecycle rules")
        }
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(UInt8(1))
        writer.write(self.variesByStorageClass)
        writer.writeList(self.rules)
    }
}

/// One lifecycle rule: a filter and its actions.
///
///     id text | flags u8 (bit 0: enabled) | filter | expiration? | noncurrent? | abort days u32?
///     expiration: 1 | days u32, or 2 | date u64, or 3 | remove expired delete markers: flag
///     noncurrent: days u32 | newer versions to keep u32?
package struct LifecycleRule: Hashable, Sendable, BinaryRecord {
    /// Longest id, in characters.
    package static let idCharacters = 255

    /// Expiration of current versions.
    package enum Expiration: Hashable, Sendable {
        /// This number of days after their creation.
        case days(UInt32)
        /// From this time on.
        case date(HybridTime)
        /// None; true removes expired delete markers, which hide no version.
        case markers(Bool)
    }

    /// Expiration of noncurrent versions: replaced, or hidden by a delete marker.
    package struct Noncurrent: Hashable, Sendable {
        /// Days after the version became noncurrent.
        package let days: UInt32
        /// Number of newest noncurrent versions to keep; nil for none.
        package let kept: UInt32?

        package init(days: UInt32, kept: UInt32? = nil) {
            self.days = days
            self.kept = kept
        }
    }

    /// Not empty, at most ``idCharacters``.
    package let id: String
    package let isEnabled: Bool
    package let filter: LifecycleFilter
    package let expiration: Expiration?
    package let noncurrent: Noncurrent?
    /// Days after which an open multipart upload is aborted.
    package let abortDays: UInt32?

    package init(
        id: String,
        isEnabled: Bool = true,
        filter: LifecycleFilter = LifecycleFilter(),
        expiration: Expiration? = nil,
        noncurrent: Noncurrent? = nil,
        abortDays: UInt32? = nil
    ) {
        self.id = id
        self.isEnabled = isEnabled
        self.filter = filter
        self.expiration = expiration
        self.noncurrent = noncurrent
        self.abortDays = abortDays
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.id = try reader.readString(limit: 4 * Self.idCharacters)
        let flags: UInt8 = try reader.read()
        guard flags < 2 else { throw .unknownTag(flags) }
        self.isEnabled = flags == 1
        self.filter = try LifecycleFilter(from: &reader)
        self.expiration = try reader.readOptional()
        self.noncurrent = try reader.readOptional()
        self.abortDays = try reader.readOptional()
    }

    package func encode(into writer: inout ByteWriter) {
        assert(self.id.utf8.count <= 4 * Self.idCharacters, "The id of a rule is bounded.")
        writer.writeString(self.id)
        writer.write(UInt8(self.isEnabled ? 1 : 0))
        self.filter.encode(into: &writer)
        writer.writeOptional(self.expiration)
        writer.writeOptional(self.noncurrent)
        writer.writeOptional(self.abortDays)
    }
}

extension LifecycleRule.Expiration: BinaryRecord {
    package init(from reader: inout ByteReader) throws(RecordError) {
        switch try reader.read(UInt8.self) {
        case 1: self = .days(try reader.read())
        case 2: self = .date(try HybridTime(from: &reader))
        case 3: self = .markers(try reader.readBool())
        case let tag: throw .unknownTag(tag)
        }
    }

    package func encode(into writer: inout ByteWriter) {
        switch self {
        case .days(let days):
            writer.write(UInt8(1))
            writer.write(days)
        case .date(let date):
            writer.write(UInt8(2))
            date.encode(into: &writer)
        case .markers(let isRemoved):
            writer.write(UInt8(3))
            writer.write(isRemoved)
        }
    }
}

extension LifecycleRule.Noncurrent: BinaryRecord {
    package init(from reader: inout ByteReader) throws(RecordError) {
        self.days = try reader.read()
        self.kept = try reader.readOptional()
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self.days)
        writer.writeOptional(self.kept)
    }
}

/// Selects the objects of a lifecycle rule: all conditions must hold.
///
///     form u8 (0 prefix outside of a filter, 1 filter, 2 filter with And) | prefix text?
///     | tags: u32 count, each | size above u64? | size below u64?
package struct LifecycleFilter: Hashable, Sendable, BinaryRecord {
    /// The form of the client's request, so that it reads what it wrote.
    package enum Form: UInt8, Hashable, Sendable {
        case prefix = 0
        case filter = 1
        case all = 2
    }

    package var form: Form
    /// At most ``Limit/keyBytes``; nil and empty match every key.
    package var prefix: String?
    /// At most ``Limit/objectTags``; the object must have all of them.
    package var tags: [Tag]
    /// Only larger objects match, in bytes.
    package var sizeAbove: UInt64?
    /// Only smaller objects match, in bytes.
    package var sizeBelow: UInt64?

    package init(
        form: Form = .filter,
        prefix: String? = nil,
        tags: [Tag] = [],
        sizeAbove: UInt64? = nil,
        sizeBelow: UInt64? = nil
    ) {
        self.form = form
        self.prefix = prefix
        self.tags = tags
        self.sizeAbove = sizeAbove
        self.sizeBelow = sizeBelow
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let tag: UInt8 = try reader.read()
        guard let form = Form(rawValue: tag) else { throw .unknownTag(tag) }
        self.form = form
        self.prefix = try reader.readOptional { reader throws(RecordError) in
            try reader.readString(limit: Limit.keyBytes)
        }
        self.tags = try reader.readList(limit: Limit.objectTags)
        self.sizeAbove = try reader.readOptional()
        self.sizeBelow = try reader.readOptional()
    }

    package func encode(into writer: inout ByteWriter) {
        assert((self.prefix?.utf8.count ?? 0) <= Limit.keyBytes, "A prefix is not longer than a key.")
        assert(self.tags.count <= Limit.objectTags, "No object has more tags.")
        writer.write(self.form.rawValue)
        writer.writeOptional(self.prefix) { $0.writeString($1) }
        writer.writeList(self.tags)
        writer.writeOptional(self.sizeAbove)
        writer.writeOptional(self.sizeBelow)
    }
}
