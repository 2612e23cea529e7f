/// The bucket of another store from which a bucket moves in: the bytes of its document.
///
///     state u8 | remote text | bucket text | includes versions u8 | hash of the rules u64
///
/// A bucket has at most one move in its life. Source: docs/protocol/imports.md.
package struct Upstream: Hashable, Sendable, BinaryRecord, CustomStringConvertible {
    /// The states in their order; each begins a generation of the bucket (rule UP-7).
    package enum State: UInt8, Hashable, Sendable, BinaryRecord {
        /// The import may write, and clients mark the keys that they change.
        case open = 1
        /// The import is refused, and clients still mark their keys.
        case closed = 2
        /// Keys are not marked any more, and remembered deletions become tombstones.
        case clearing = 3
        case finished = 4
    }

    /// Longest name of the other store's bucket, in bytes; old buckets of S3 have such names.
    package static let bucketBytes = 255

    package var state = State.open
    /// The name of a ``RemoteRecord``.
    package let remote: String
    package let bucket: String
    /// Whether old versions and delete markers move, too.
    package let includesVersions: Bool
    /// The ``BucketSettings/lifecycleHash`` of the source at the beginning.
    package var lifecycleHash: UInt64 = 0

    package init(remote: String, bucket: String, includesVersions: Bool) {
        self.remote = remote
        self.bucket = bucket
        self.includesVersions = includesVersions
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.state = try State(from: &reader)
        self.remote = try reader.readString(limit: Limit.userNameBytes)
        self.bucket = try reader.readString(limit: Self.bucketBytes)
        self.includesVersions = try reader.readBool()
        self.lifecycleHash = try reader.read()
    }

    package func encode(into writer: inout ByteWriter) {
        self.state.encode(into: &writer)
        writer.writeString(self.remote)
        writer.writeString(self.bucket)
        writer.write(self.includesVersions)
        writer.write(self.lifecycleHash)
    }

    package var description: String { "\(self.remote)/\(self.bucket)" }
}

extension BucketSettings {
    /// Nil if the bucket has never had a move.
    package var upstream: Upstream? { self[.upstream].flatMap { try? Upstream(decoding: $0) } }

    /// 0 if there are no lifecycle rules.
    package var lifecycleHash: UInt64 { self[.lifecycle].map(StableHash.value) ?? 0 }

    /// The state of ``upstream``, without decoding the rest: each write asks for it.
    package var moveState: Upstream.State? { self[.upstream]?.first.flatMap(Upstream.State.init) }

    /// Whether an import may still write, so that changes record their ``KeyOrigin``.
    package var isMovingIn: Bool { self.moveState.map { $0 == .open || $0 == .closed } ?? false }
}
