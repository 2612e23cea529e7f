/// What a change has done to an object.
///
/// Source: S3, "Event notification types and destinations".
package enum EventType: UInt8, CaseIterable, Hashable, Sendable, BinaryRecord {
    case put = 1
    case post, copy, completion
    case deletion, deleteMarker
    case tagging, tagDeletion, acl
    case expiry, expiryMarker

    /// The `eventName` of a record; a subscription has `s3:` before it.
    package var name: String {
        switch self {
        case .put: "ObjectCreated:Put"
        case .post: "ObjectCreated:Post"
        case .copy: "ObjectCreated:Copy"
        case .completion: "ObjectCreated:CompleteMultipartUpload"
        case .deletion: "ObjectRemoved:Delete"
        case .deleteMarker: "ObjectRemoved:DeleteMarkerCreated"
        case .tagging: "ObjectTagging:Put"
        case .tagDeletion: "ObjectTagging:Delete"
        case .acl: "ObjectAcl:Put"
        case .expiry: "LifecycleExpiration:Delete"
        case .expiryMarker: "LifecycleExpiration:DeleteMarkerCreated"
        }
    }

    /// The name that MinIO has for the event, without `s3:`.
    package var nameInMinIO: String {
        switch self {
        case .tagging: "ObjectCreated:PutTagging"
        case .tagDeletion: "ObjectCreated:DeleteTagging"
        case .expiry: Self.deletion.name
        case .expiryMarker: Self.deleteMarker.name
        default: self.name
        }
    }
}

/// A set of event types: a u16 in which the number of each type selects a bit.
package struct EventTypes: OptionSet, Hashable, Sendable {
    /// No type, but the mark of a subscription in MinIO's format, whose events keep the metadata of their objects.
    package static let ofMinIO = EventTypes(rawValue: 1)

    package let rawValue: UInt16

    package init(rawValue: UInt16) { self.rawValue = rawValue }

    package init(of types: [EventType]) {
        self.rawValue = types.reduce(0) { $0 | 1 << $1.rawValue }
    }

    package func includes(_ type: EventType) -> Bool { self.rawValue & 1 << type.rawValue != 0 }
}

/// One effect of a change on one version.
///
///     type u8 | version id? (absent for the null version) | size u64 | ETag text | metadata?
package struct ObjectEffect: Hashable, Sendable, BinaryRecord {
    package var type: EventType
    package let version: VersionName
    /// In bytes; 0 for deletions and delete markers.
    package private(set) var size: UInt64 = 0
    /// Empty for deletions and delete markers.
    package private(set) var etag = ""
    /// Nil for deletions and delete markers, and unless a subscription in MinIO's format gets the event.
    package var metadata: ObjectMetadata?

    package init(_ type: EventType, version: VersionName) {
        self.type = type
        self.version = version
    }

    package init(_ type: EventType, of version: Version) {
        self.init(type, version: version.name)
        self.size = version.size
        self.etag = version.etag
        self.metadata = version.isMarker ? nil : version.metadata
    }

    /// Drops the headers of an object whose metadata exceeds 4 KiB, so that a key's waiting events fit into its record.
    ///
    /// The user's own metadata stays, since S3 bounds it.
    package mutating func shortenMetadata() {
        guard let metadata = self.metadata, metadata.encoded.count > 4 << 10 else { return }
        self.metadata = ObjectMetadata()
        self.metadata?.user = metadata.user
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.type = try EventType(from: &reader)
        self.version = try reader.readOptional(VersionID.init(from:)).map { .id($0) } ?? .null
        self.size = try reader.read()
        self.etag = try reader.readString(limit: Version.etagBytes)
        self.metadata = try reader.readOptional()
    }

    package func encode(into writer: inout ByteWriter) {
        self.type.encode(into: &writer)
        writer.write(self.version != .null)
        if case .id(let id) = self.version { id.encode(into: &writer) }
        writer.write(self.size)
        writer.writeString(self.etag)
        writer.writeOptional(self.metadata)
    }
}
