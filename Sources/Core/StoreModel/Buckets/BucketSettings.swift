/// Versioning state of a bucket.
package enum Versioning: UInt8, Hashable, Sendable {
    /// Versioning was never enabled.
    case never = 0
    case enabled = 1
    /// Versioning was enabled before: old versions are kept, and new ones have the id `null`.
    case suspended = 2
}

/// A validated bucket setting, stored in the form in which clients read it back.
///
///     kind u8 | bytes
package struct BucketDocument: Hashable, Sendable, BinaryRecord {
    package enum Kind: UInt8, CaseIterable, Hashable, Sendable {
        case policy = 1
        case cors = 2
        case lifecycle = 3
        case tagging = 4
        case publicAccessBlock = 5
        case ownershipControls = 6
        /// A ``LockConfiguration``.
        case objectLock = 7
        /// A ``BucketEncryption``.
        case encryption = 8
        /// A ``SnapshotSchedule``.
        case snapshotSchedule = 9
        /// A ``BucketCode``.
        case code = 10
        /// An ``Upstream``.
        case upstream = 11
        /// ``NotificationRules``.
        case notification = 12
        /// ``ReplicationSettings``.
        case replication = 13
        /// A ``ResyncProgress``.
        case resync = 14
        /// An ``AcceptedSource``.
        case acceptedSource = 15
        /// A ``PointTarget``.
        case pointTarget = 16
        /// A ``RoundState``.
        case rounds = 17
        /// The XML of PutBucketWebsite.
        case website = 18
        /// A ``Publication``.
        case publication = 19
        /// ``BucketOrigins``.
        case origins = 20

        /// The kinds that a backup restores; the others depend on the records of keys.
        package static let restored = Self.allCases.filter {
            ![.upstream, .resync, .pointTarget, .rounds, .publication].contains($0)
        }

        /// The list of these rules for all kinds; a new kind does not compile without its line.
        package var traits: Traits {
            switch self {
            case .policy, .cors, .tagging, .publicAccessBlock, .ownershipControls:
                Traits(format: .first, bindsWrites: false)
            case .lifecycle: Traits(format: .first, bindsWrites: true)
            case .objectLock, .encryption, .upstream, .notification, .replication, .pointTarget:
                Traits(format: .second, bindsWrites: true)
            case .snapshotSchedule, .code, .resync, .acceptedSource, .rounds:
                Traits(format: .second, bindsWrites: false)
            case .website, .publication: Traits(format: .third, bindsWrites: false)
            case .origins: Traits(format: .fourth, bindsWrites: false)
            }
        }
    }

    /// The rules for storing and changing one kind of document.
    package struct Traits: Hashable, Sendable {
        /// The oldest cluster format whose nodes can read the document.
        package let format: ClusterFormat
        /// See ``BucketSetting/bindsWrites``.
        package let bindsWrites: Bool
    }

    package let kind: Kind
    /// At most ``Limit/bucketDocumentBytes``.
    package let bytes: [UInt8]

    package init(_ kind: Kind, _ bytes: [UInt8]) {
        assert(bytes.count <= Limit.bucketDocumentBytes, "A document is bounded.")
        self.kind = kind
        self.bytes = bytes
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let tag: UInt8 = try reader.read()
        guard let kind = Kind(rawValue: tag) else { throw .unknownTag(tag) }
        self.kind = kind
        self.bytes = try reader.readBytes(limit: Limit.bucketDocumentBytes)
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self.kind.rawValue)
        writer.writeBytes(self.bytes)
    }
}

/// The settings of one bucket.
///
///     versioning u8 (0 never on, 1 enabled, 2 suspended) | ACL
///     | documents: u32 count, each, in the order of their kinds
package struct BucketSettings: Hashable, Sendable, BinaryRecord {
    package var versioning: Versioning
    package var access: ACL
    /// Sorted by kind, without duplicates.
    private var documents: [BucketDocument]

    package init(versioning: Versioning = .never, access: ACL = ACL(), documents: [BucketDocument] = []) {
        self.versioning = versioning
        self.access = access
        self.documents = []
        for document in documents { self[document.kind] = document.bytes }
    }

    /// The document of a kind; nil if there is none.
    package subscript(kind: BucketDocument.Kind) -> [UInt8]? {
        get { self.documents.first { $0.kind == kind }?.bytes }
        set {
            self.documents.removeAll { $0.kind == kind }
            guard let newValue else { return }
            self.documents.append(BucketDocument(kind, newValue))
            self.documents.sort { $0.kind.rawValue < $1.kind.rawValue }
            assert(Self.areOrdered(self.documents), "Kinds are sorted and distinct.")
        }
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let tag: UInt8 = try reader.read()
        guard let versioning = Versioning(rawValue: tag) else { throw .unknownTag(tag) }
        self.versioning = versioning
        self.access = try ACL(from: &reader)
        self.documents = try reader.readList(limit: BucketDocument.Kind.allCases.count)
        guard Self.areOrdered(self.documents) else { throw .invalid("order of documents") }
    }

    private static func areOrdered(_ documents: [BucketDocument]) -> Bool {
        zip(documents, documents.dropFirst()).allSatisfy { $0.kind.rawValue < $1.kind.rawValue }
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self.versioning.rawValue)
        self.access.encode(into: &writer)
        writer.writeList(self.documents)
    }
}

/// A change of one bucket setting.
package enum BucketSetting: Hashable, Sendable {
    case versioning(Versioning)
    case access(ACL)
    /// nil removes the document.
    case document(BucketDocument.Kind, [UInt8]?)
    /// Replaces the document if it is unchanged since it was read (compare-and-swap).
    case replacement(BucketDocument.Kind, of: [UInt8]?, by: [UInt8]?)
}

extension BucketSetting {
    /// Whether writes of objects depend on the setting: its change starts a new generation, which fences writes under
    /// the old value.
    package var bindsWrites: Bool {
        switch self {
        case .versioning: true
        case .access: false
        case .document(let kind, _), .replacement(let kind, _, _): kind.traits.bindsWrites
        }
    }

    /// The oldest cluster format whose nodes can read what the change stores.
    package var format: ClusterFormat {
        switch self {
        case .versioning, .access: .first
        case .document(let kind, let bytes), .replacement(let kind, _, let bytes):
            bytes == nil ? .first : kind.traits.format
        }
    }
}

extension BucketSettings {
    /// The oldest cluster format whose nodes can read all documents.
    package var format: ClusterFormat { self.documents.map(\.kind.traits.format).max() ?? .first }

    package mutating func set(_ setting: BucketSetting) {
        switch setting {
        case .versioning(let versioning): self.versioning = versioning
        case .access(let access): self.access = access
        case .document(let kind, let bytes): self[kind] = bytes
        case .replacement(let kind, let old, let bytes):
            if self[kind] == old { self[kind] = bytes }
        }
    }
}
