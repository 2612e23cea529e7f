/// The record of a multipart upload that has a register of its own.
///
///     open ──enter──► completing ──► closed ──► tombstone
///      │ ▲                │            ▲
///      │ └─────reopen─────┘            │
///      └─────────────abort─────────────┘
///
///     version u8 = 1 | upload | state u8 (1 open, 2 completing, 3 closed)
///     | completing: version id, ceiling ballot | closed: fence ballot, time u64
///
/// Source: docs/protocol/uploads.md.
package struct UploadRecord: Hashable, Sendable, BinaryRecord {
    /// A completion that may add its version to the key, at ballots up to a ceiling.
    package struct Completion: Hashable, Sendable {
        package let version: VersionID
        package let ceiling: Ballot

        package init(version: VersionID, ceiling: Ballot) {
            self.version = version
            self.ceiling = ceiling
        }
    }

    package enum State: Hashable, Sendable {
        case open
        /// The key's record decides whether the upload is still open.
        case completing(Completion)
        /// `fence` is the ballot of the change that closed it: it allows the release of its parts.
        case closed(fence: Ballot, at: HybridTime)
    }

    package var upload: Upload
    package var state = State.open

    package init(_ upload: Upload) { self.upload = upload }

    /// The record in a register's value; nil if there is none.
    package init?(_ value: RegisterValue?) throws(RecordError) {
        guard let body = value?.body else { return nil }
        try self.init(decoding: body)
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let version: UInt8 = try reader.read()
        guard version == 1 else { throw .unsupportedVersion(version) }
        self.upload = try Upload(from: &reader)
        switch try reader.read(UInt8.self) {
        case 1: self.state = .open
        case 2:
            self.state = .completing(
                Completion(version: try VersionID(from: &reader), ceiling: try Ballot(from: &reader))
            )
        case 3:
            self.state = .closed(fence: try Ballot(from: &reader), at: try HybridTime(from: &reader))
        case let tag: throw .unknownTag(tag)
        }
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(UInt8(1))
        self.upload.encode(into: &writer)
        switch self.state {
        case .open: writer.write(UInt8(1))
        case .completing(let completion):
            writer.write(UInt8(2))
            completion.version.encode(into: &writer)
            completion.ceiling.encode(into: &writer)
        case .closed(let fence, let time):
            writer.write(UInt8(3))
            fence.encode(into: &writer)
            time.encode(into: &writer)
        }
    }

    package var isClosed: Bool { if case .closed = self.state { true } else { false } }
}
