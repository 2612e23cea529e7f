/// The owner of a reference, which keeps a manifest alive.
package enum ReferenceOwner: Hashable, Comparable, Sendable, BinaryRecord {
    /// A version in the object record of this register.
    case version(RegisterKey, VersionID)
    /// Another manifest that borrows chunks from this one.
    case manifest(ManifestID)
    /// A multipart upload in this register: it references the manifest of its parts while it is open.
    case upload(RegisterKey, UploadID)

    package init(from reader: inout ByteReader) throws(RecordError) {
        switch try reader.read(UInt8.self) {
        case 1: self = .version(try RegisterKey(from: &reader), try VersionID(from: &reader))
        case 2: self = .manifest(try ManifestID(from: &reader))
        case 3: self = .upload(try RegisterKey(from: &reader), try UploadID(from: &reader))
        case let tag: throw .unknownTag(tag)
        }
    }

    package func encode(into writer: inout ByteWriter) {
        switch self {
        case .version(let key, let version):
            writer.write(UInt8(1))
            key.encode(into: &writer)
            version.encode(into: &writer)
        case .manifest(let manifest):
            writer.write(UInt8(2))
            manifest.encode(into: &writer)
        case .upload(let key, let upload):
            writer.write(UInt8(3))
            key.encode(into: &writer)
            upload.encode(into: &writer)
        }
    }

    /// The owner's register and its entry there; nil for a manifest.
    package var entry: (key: RegisterKey, entry: Entry)? {
        switch self {
        case .version(let key, let version): (key, .version(version))
        case .upload(let key, let upload): (key, .upload(upload))
        case .manifest: nil
        }
    }

    package static func < (left: Self, right: Self) -> Bool {
        left.encoded.lexicographicallyPrecedes(right.encoded)
    }
}

/// A reference to a manifest: its owner, and the highest ballot at which the owner may start to name the manifest.
///
/// A borrowing manifest is not an entry of a register that could name this one later, so its ceiling lies below every
/// ballot: ``childCeiling``, or ``uploadCeiling`` if it borrows for an upload.
package struct Reference: Hashable, Sendable, BinaryRecord {
    /// Ceiling of a child: a manifest with the same segments, created when this one is full.
    package static let childCeiling = Ballot.zero
    /// Ceiling of an upload's manifest, whose parts reference chunks of this one.
    package static let uploadCeiling = Ballot(round: 0, node: 0, incarnation: 0, sequence: 1)

    package let owner: ReferenceOwner
    package var ceiling: Ballot
    /// The orphan search has found the owner alive at a chosen ballot.
    package var confirmed: Bool

    package init(owner: ReferenceOwner, ceiling: Ballot, confirmed: Bool = false) {
        self.owner = owner
        self.ceiling = ceiling
        self.confirmed = confirmed
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.owner = try ReferenceOwner(from: &reader)
        self.ceiling = try Ballot(from: &reader)
        self.confirmed = try reader.readBool()
    }

    package func encode(into writer: inout ByteWriter) {
        self.owner.encode(into: &writer)
        self.ceiling.encode(into: &writer)
        writer.write(self.confirmed)
    }

    /// Whether the owner is a child manifest.
    package var isChild: Bool {
        if case .manifest = self.owner { self.ceiling == Self.childCeiling } else { false }
    }

    /// Whether the reference counts against ``Limit/versionReferences``.
    package var isObject: Bool {
        switch self.owner {
        case .version: true
        case .manifest: !self.isChild
        case .upload: false
        }
    }
}

/// The record of a manifest: the segments of one content, and the references that keep it alive.
///
///     version u8 = 1 to 4 | state u8 (1 open, 2 sealed, 3 deleted) | storage class u8
///     | segments: u32 count, each | versions 2 and 4: part list | borrows: u32 count, each
///     | versions 3 and 4: borrowed bytes u64 | references: u32 count, each
///
/// Segments and parts never change once sealed. A deleted manifest keeps them, so that the deletion of its chunks can
/// be repeated until every node has confirmed it. Source: docs/protocol/content.md, "Manifests".
package struct ManifestRecord: Hashable, Sendable, BinaryRecord {
    package enum State: UInt8, Hashable, Sendable {
        case open = 1
        case sealed = 2
        case deleted = 3
    }

    package var state: State
    package var storageClass: StorageClass
    /// Empty while open.
    package var list: SegmentList
    /// The parts of the completed upload.
    ///
    /// Nil while open, and for content that was not uploaded in parts.
    package var parts: PartList?
    /// The lenders, sorted, without duplicates: they, or their lenders in turn, own the borrowed segments.
    package var borrows: [ManifestID]
    /// The bytes of content that the lenders keep on disk, with all that they borrow in turn.
    ///
    /// It is stated from ``ClusterFormat/third`` on, so that no request has to read a long chain of lenders. Nil if it
    /// is not stated.
    package var borrowedBytes: UInt64?
    /// Sorted by owner, without duplicates, at most ``Limit/references``.
    ///
    /// Empty if and only if deleted.
    package var references: [Reference]

    package init(
        state: State,
        storageClass: StorageClass,
        segments: [SegmentRun],
        parts: PartList? = nil,
        borrows: [ManifestID],
        references: [Reference]
    ) {
        self.state = state
        self.storageClass = storageClass
        self.list = SegmentList(segments)
        self.parts = parts
        self.borrows = borrows
        self.references = references
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let version: UInt8 = try reader.read()
        guard (1...4).contains(version) else { throw .unsupportedVersion(version) }
        let tag: UInt8 = try reader.read()
        guard let state = State(rawValue: tag) else { throw .unknownTag(tag) }
        self.state = state
        self.storageClass = try StorageClass(from: &reader)
        self.list = try SegmentList(from: &reader)
        self.parts = Self.hasParts(version: version) ? try PartList(from: &reader) : nil
        self.borrows = try reader.readList(limit: Limit.borrows)
        self.borrowedBytes = version > 2 ? try reader.read(UInt64.self) : nil
        self.references = try reader.readList(limit: Limit.references)
        guard self.references.isEmpty == (state == .deleted) else {
            throw .invalid("references and state")
        }
        guard state != .open || self.list.isEmpty && self.parts == nil else {
            throw .invalid("open with segments")
        }
    }

    /// Whether a record of this format version has a part list.
    static func hasParts(version: UInt8) -> Bool { version == 2 || version == 4 }

    package func encode(into writer: inout ByteWriter) {
        writer.write(UInt8((self.parts == nil ? 1 : 2) + (self.borrowedBytes == nil ? 0 : 2)))
        assert(self.borrows.count <= Limit.borrows, "Borrowed manifests are bounded.")
        writer.write(self.state.rawValue)
        self.storageClass.encode(into: &writer)
        self.list.encode(into: &writer)
        self.parts?.encode(into: &writer)
        writer.writeList(self.borrows)
        if let bytes = self.borrowedBytes { writer.write(bytes) }
        writer.writeList(self.references)
    }

    /// The runs of ``list``, decoded at each call.
    package var segments: [SegmentRun] { self.list.runs }

    /// The runs whose chunks a manifest owns: all its segments except borrowed ones.
    ///
    /// Borrowed chunks belong to another manifest, which exists at least as long.
    package func ownRuns(of manifest: ManifestID) -> [SegmentRun] {
        self.segments.filter { $0.manifest == manifest }
    }

    /// The digest of a list of segments (``SegmentList/digest``).
    package static func digest(of segments: [SegmentRun]) -> UInt64 {
        SegmentList(segments).digest
    }
}

/// The lenders of a new manifest.
package struct Lenders: Hashable, Sendable {
    package static let none = Lenders([])

    /// Sorted, without duplicates.
    package let manifests: [ManifestID]
    /// See ``ManifestRecord/borrowedBytes``.
    package let bytes: UInt64?

    package init(_ manifests: Set<ManifestID>, bytes: UInt64? = nil) {
        self.manifests = manifests.sorted()
        self.bytes = manifests.isEmpty ? nil : bytes
    }
}

extension ManifestRecord {
    package mutating func borrow(from lenders: Lenders) {
        self.borrows = lenders.manifests
        self.borrowedBytes = lenders.bytes
    }
}
