package import Register
package import StoreModel

/// A change that can be forwarded to another node: it and its outcome have a binary form.
///
/// Encoding: docs/protocol/messages.md, "Changes".
package protocol ForwardableChange: RegisterChange, BinaryRecord where Outcome: BinaryRecord {}

extension WriteCondition: BinaryRecord {
    /// Longest ETag of a condition, in bytes.
    private static let etagBytes = 1_024

    package init(from reader: inout ByteReader) throws(RecordError) {
        switch try reader.read(UInt8.self) {
        case 0: self = .none
        case 1: self = .absent
        case 2: self = .matches(etag: try reader.readString(limit: Self.etagBytes))
        case 3: self = .expects(try Self.expected(from: &reader))
        case 4: self = .unchanged(try reader.readOptional(Version.init(from:)))
        case 5: self = .changed(in: try reader.readGenerations())
        case 6: self = .newest(try reader.readOptional(VersionID.init(from:)))
        case 7: self = .replica(of: try VersionID(from: &reader))
        case let tag: throw .unknownTag(tag)
        }
    }

    private static func expected(from reader: inout ByteReader) throws(RecordError) -> ExpectedVersion {
        let isRequired = try reader.readBool()
        let etag = try reader.readOptional { reader throws(RecordError) in
            try reader.readString(limit: Self.etagBytes)
        }
        let size = try reader.readOptional { reader throws(RecordError) -> UInt64 in
            try reader.read()
        }
        let seconds = try reader.readOptional { reader throws(RecordError) -> UInt64 in
            try reader.read()
        }
        return ExpectedVersion(etag: etag, isRequired: isRequired, size: size, modifiedSeconds: seconds)
    }

    package func encode(into writer: inout ByteWriter) {
        switch self {
        case .none: writer.write(UInt8(0))
        case .absent: writer.write(UInt8(1))
        case .matches(let etag):
            writer.write(UInt8(2))
            writer.writeString(etag)
        case .expects(let expected):
            writer.write(UInt8(3))
            writer.write(expected.isRequired)
            writer.writeOptional(expected.etag) { $0.writeString($1) }
            writer.writeOptional(expected.size)
            writer.writeOptional(expected.modifiedSeconds)
        case .changed(let generations):
            writer.write(UInt8(5))
            writer.write(generations: generations)
        case .replica(let id):
            writer.write(UInt8(7))
            id.encode(into: &writer)
        case .newest(let id):
            writer.write(UInt8(6))
            writer.writeOptional(id)
        case .unchanged(let version):
            writer.write(UInt8(4))
            writer.writeOptional(version)
        }
    }
}

extension WriteRefusal: BinaryRecord {
    package init(from reader: inout ByteReader) throws(RecordError) {
        switch try reader.read(UInt8.self) {
        case 1: self = .preconditionFailed
        case 2: self = .targetMissing
        case 3: self = .garbageFull
        case 4: self = .tooManyVersions
        case 5: self = .locked
        case 6: self = .timeUnconfirmed
        case let tag: throw .unknownTag(tag)
        }
    }

    package func encode(into writer: inout ByteWriter) {
        switch self {
        case .preconditionFailed: writer.write(UInt8(1))
        case .targetMissing: writer.write(UInt8(2))
        case .garbageFull: writer.write(UInt8(3))
        case .tooManyVersions: writer.write(UInt8(4))
        case .locked: writer.write(UInt8(5))
        case .timeUnconfirmed: writer.write(UInt8(6))
        }
    }
}

extension PutChange.Request: BinaryRecord {
    package init(from reader: inout ByteReader) throws(RecordError) {
        let attempt = try RequestTry(from: &reader)
        let began = try HybridTime(from: &reader)
        switch try reader.readOptional(RecentRequest.Effect.init(from:)) {
        case nil: self.init(.put, attempt, began: began)
        case .stored(let source)?: self.init(.copy(source: source), attempt, began: began)
        default: throw .invalid("effect of a copy")
        }
    }

    package func encode(into writer: inout ByteWriter) {
        self.attempt.encode(into: &writer)
        self.began.encode(into: &writer)
        writer.writeOptional(self.kind == .put ? nil : self.effect)
    }
}

extension PutChange: ForwardableChange {
    package init(from reader: inout ByteReader) throws(RecordError) {
        let condition = try WriteCondition(from: &reader)
        let version = try Version(from: &reader)
        let request = try reader.readOptional(Request.init(from:))
        self.init(version, condition: condition, request: request)
    }

    package func encode(into writer: inout ByteWriter) {
        self.condition.encode(into: &writer)
        self.version.encode(into: &writer)
        writer.writeOptional(self.request)
    }
}

extension PutChange.Outcome: BinaryRecord {
    package init(from reader: inout ByteReader) throws(RecordError) {
        switch try reader.read(UInt8.self) {
        case 1: self = .stored(try Version(from: &reader))
        case 2: self = .refused(try WriteRefusal(from: &reader))
        case 3: self = .repeated(try RecentRequest(from: &reader))
        case let tag: throw .unknownTag(tag)
        }
    }

    package func encode(into writer: inout ByteWriter) {
        switch self {
        case .stored(let version):
            writer.write(UInt8(1))
            version.encode(into: &writer)
        case .refused(let refusal):
            writer.write(UInt8(2))
            refusal.encode(into: &writer)
        case .repeated(let first):
            writer.write(UInt8(3))
            first.encode(into: &writer)
        }
    }
}

extension Deletion: BinaryRecord {
    package init(from reader: inout ByteReader) throws(RecordError) {
        switch try reader.read(UInt8.self) {
        case 0: self = .null
        case 1: self = .version(try VersionID(from: &reader))
        case 2:
            let marker = try Version(from: &reader)
            guard marker.isMarker else { throw .invalid("no delete marker") }
            self = .hide(marker)
        case let tag: throw .unknownTag(tag)
        }
    }

    package func encode(into writer: inout ByteWriter) {
        switch self {
        case .null: writer.write(UInt8(0))
        case .version(let version):
            writer.write(UInt8(1))
            version.encode(into: &writer)
        case .hide(let marker):
            writer.write(UInt8(2))
            marker.encode(into: &writer)
        }
    }
}

extension DeleteChange: ForwardableChange {
    /// Precedes the authority of a deletion in a bucket with object lock; no ``Deletion`` has it.
    private static let authorityTag: UInt8 = 3

    package init(from reader: inout ByteReader) throws(RecordError) {
        let condition = try WriteCondition(from: &reader)
        var ahead = reader
        var authority = LockAuthority.none
        if try ahead.read(UInt8.self) == Self.authorityTag {
            authority = try LockAuthority(from: &ahead)
            guard authority != .none else { throw .invalid("empty authority") }
            reader = ahead
        }
        let deletion = try Deletion(from: &reader)
        let now = try HybridTime(from: &reader)
        let attempt = try reader.readOptional(RequestTry.init(from:))
        self.init(deletion, condition: condition, now: now, attempt: attempt)
        self.authority = authority
    }

    package func encode(into writer: inout ByteWriter) {
        self.condition.encode(into: &writer)
        if self.authority != .none {
            writer.write(Self.authorityTag)
            self.authority.encode(into: &writer)
        }
        self.deletion.encode(into: &writer)
        self.now.encode(into: &writer)
        writer.writeOptional(self.attempt)
    }
}

extension DeleteChange.Outcome: BinaryRecord {
    package init(from reader: inout ByteReader) throws(RecordError) {
        switch try reader.read(UInt8.self) {
        case 1: self = .deleted
        case 2: self = .refused(try WriteRefusal(from: &reader))
        case 3: self = .absent
        case 4: self = .markerDeleted
        case 5: self = .hidden(isNull: try reader.readBool())
        case 6: self = .repeated(try RecentRequest(from: &reader))
        case 7: self = .needsPages
        case let tag: throw .unknownTag(tag)
        }
    }

    package func encode(into writer: inout ByteWriter) {
        switch self {
        case .deleted: writer.write(UInt8(1))
        case .refused(let refusal):
            writer.write(UInt8(2))
            refusal.encode(into: &writer)
        case .absent: writer.write(UInt8(3))
        case .needsPages: writer.write(UInt8(7))
        case .markerDeleted: writer.write(UInt8(4))
        case .hidden(let isNull):
            writer.write(UInt8(5))
            writer.write(isNull)
        case .repeated(let first):
            writer.write(UInt8(6))
            first.encode(into: &writer)
        }
    }
}
