/// The bucket of another store from which a bucket moves in: the bytes of its document.
///
///     state u8 | remote text | bucket text | 0, 1 (with versions) or 2 (live) u8
///     | hash of the rules u64 | is of this cluster u8
///
/// A bucket has at most one import in its life. Source: docs/protocol/imports.md.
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
    /// Whether clients see the keys of the source before those have arrived.
    package let isLive: Bool
    /// The ``BucketSettings/lifecycleHash`` of the source at the beginning.
    package var lifecycleHash: UInt64 = 0
    /// Whether the source was another bucket of this cluster at the beginning (rule UP-11).
    package var isInternal = false

    package init(remote: String, bucket: String, includesVersions: Bool, isLive: Bool = false) {
        precondition(!includesVersions || !isLive, "A live import has no versions.")
        self.remote = remote
        self.bucket = bucket
        self.includesVersions = includesVersions
        self.isLive = isLive
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.state = try State(from: &reader)
        self.remote = try reader.readString(limit: Limit.userNameBytes)
        self.bucket = try reader.readString(limit: Self.bucketBytes)
        let kind: UInt8 = try reader.read()
        guard kind <= 2 else { throw .unknownTag(kind) }
        self.includesVersions = kind == 1
        self.isLive = kind == 2
        self.lifecycleHash = try reader.read()
        self.isInternal = try reader.readBool()
    }

    package func encode(into writer: inout ByteWriter) {
        self.state.encode(into: &writer)
        writer.writeString(self.remote)
        writer.writeString(self.bucket)
        writer.write(UInt8(self.isLive ? 2 : self.includesVersions ? 1 : 0))
        writer.write(self.lifecycleHash)
        writer.write(self.isInternal)
    }

    package var description: String { "\(self.remote)/\(self.bucket)" }
}

extension BucketSettings {
    /// Nil if the bucket has never had an import.
    package var upstream: Upstream? { self[.upstream].flatMap { try? Upstream(decoding: $0) } }

    /// 0 if there are no lifecycle rules.
    package var lifecycleHash: UInt64 { self[.lifecycle].map(StableHash.value) ?? 0 }

    /// The state of ``upstream``, without decoding the rest: each write asks for it.
    package var upstreamState: Upstream.State? { self[.upstream]?.first.flatMap(Upstream.State.init) }

    /// Whether the source of a live import answers for the keys that are untouched here.
    package var readsThrough: Bool { self.upstreamState == .open && self.upstream?.isLive == true }

    /// Whether the bucket has an import that has not finished.
    package var hasUnfinishedImport: Bool { self.upstreamState.map { $0 != .finished } ?? false }

    /// Whether an import may still write, so that changes record their ``ImportState``.
    package var isImporting: Bool { self.upstreamState.map { $0 == .open || $0 == .closed } ?? false }
}
