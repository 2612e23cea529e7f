/// The place at another store to which an administrator lets a bucket replicate.
///
///     remote | bucket: a text each | prefix: bytes
package struct ReplicationTarget: Hashable, Sendable, BinaryRecord, CustomStringConvertible {
    /// The name of a ``RemoteRecord``.
    package let remote: String
    package let bucket: String
    /// It stands before each key; UTF-8, and either empty or with a slash at its end.
    package let prefix: [UInt8]

    package init(remote: String, bucket: String, prefix: String = "") {
        self.remote = remote
        self.bucket = bucket
        self.prefix = Array(prefix.utf8)
    }

    /// The key of an object's remote copy; nil if that would be too long.
    package func key(for source: ObjectKey) -> ObjectKey? { ObjectKey(self.prefix + source.bytes) }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.remote = try reader.readString(limit: Limit.userNameBytes)
        self.bucket = try reader.readString(limit: Upstream.bucketBytes)
        self.prefix = Array(try reader.readString(limit: Limit.keyBytes).utf8)
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeString(self.remote)
        writer.writeString(self.bucket)
        writer.writeBytes(self.prefix)
    }

    package var description: String {
        "\(self.remote)/\(self.bucket)" + (ObjectKey(self.prefix).map { "/\($0)" } ?? "")
    }
}

/// One rule of PutBucketReplication.
///
///     id text | priority u32 | prefix bytes | enabled u8 | passes deletions u8
package struct ReplicationRule: Hashable, Sendable, BinaryRecord {
    package let id: String
    /// Among the rules that cover a key, the one with the highest number applies.
    package var priority: UInt32 = 0
    package var prefix: [UInt8] = []
    package var isEnabled = true
    package var passesDeletions = false

    package init(id: String) { self.id = id }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.id = try reader.readText()
        self.priority = try reader.read()
        self.prefix = try reader.readBytes(limit: Limit.keyBytes)
        self.isEnabled = try reader.readBool()
        self.passesDeletions = try reader.readBool()
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeString(self.id)
        writer.write(self.priority)
        writer.writeBytes(self.prefix)
        writer.write(self.isEnabled)
        writer.write(self.passesDeletions)
    }
}

/// What a replication sends.
package enum ReplicationScope: UInt8, Hashable, Sendable, BinaryRecord {
    /// The objects of clients: the bucket is a target itself, and passes no remote copy on (REPL-4).
    case originals = 1
    /// All objects.
    case objects
    /// Every change of what a key shows, since the target gets recovery points (rule POINT-7).
    case mirror

    /// Whether a version is an object that the target gets.
    package func includes(_ version: Version?) -> Bool {
        guard let version, !version.isMarker else { return false }
        return version.replica == nil || self != .originals
    }
}

/// The replication of a bucket: the bytes of its document.
///
///     target | allows deletions u8 | delegated u8 | paused u8 | seconds between resyncs u32
///     | drops locks u8 | bytes per second u64 | released u64
///     | scope u8 | seconds between rounds u32 | role text | rules: u32 count, each
///     | generation u64 | started u64
///
/// Source: docs/protocol/replication.md.
package struct ReplicationSettings: Hashable, Sendable, BinaryRecord {
    package static let rulesMax = 32
    /// The valid values of the property of this name.
    package static let pointSeconds = 1...86_400

    package let target: ReplicationTarget
    package let allowsDeletions: Bool
    /// Whether the bucket's owner writes the ``rules``; otherwise no access key changes anything.
    package let isDelegated: Bool
    /// Whether changes wait, and nothing is sent.
    package var isPaused = false
    /// The pause between two resyncs with the target.
    package var resyncSeconds: UInt32 = 86_400
    /// Whether an administrator has confirmed that remote copies lose their locks at this target.
    package var dropsLocks = false
    /// The limit of the content that is sent; 0 for none.
    package var bytesPerSecond: UInt64 = 0
    /// By an operator's decision the writes that have failed up to this time hold no deletion.
    package var released = HybridTime(microseconds: 0)
    package var scope = ReplicationScope.objects
    /// The pause between two recovery points, if the replication has those.
    package var pointSeconds: UInt32 = 60
    /// It has no meaning here, and is kept so that clients read back what they have sent.
    package var role = ""
    /// At most ``rulesMax``; none until the owner of a delegated bucket has put some.
    package var rules: [ReplicationRule] = []
    /// The generation of the bucket from which on all covered writes leave a pending replication.
    ///
    /// The change of the bucket replaces a 0, and so causes an initial sync.
    package internal(set) var generation: UInt64 = 0
    /// When that generation was requested.
    package private(set) var started: HybridTime

    /// Unless it `isDelegated`, it has one rule for all keys.
    package init(to target: ReplicationTarget, allowsDeletions: Bool, isDelegated: Bool = false, at now: HybridTime) {
        self.target = target
        self.allowsDeletions = allowsDeletions
        self.isDelegated = isDelegated
        self.started = now
        guard !isDelegated else { return }
        self.rules = [ReplicationRule(id: "administrator")]
        self.rules[0].passesDeletions = allowsDeletions
    }

    package var hasPoints: Bool { self.scope == .mirror }

    /// The ``Epoch/incarnation``; it changes whenever an initial sync starts.
    package var incarnation: UInt64 {
        StableHash.value(ofWords: self.started.encoded) &+ self.generation
    }

    /// The rule that applies to a key; nil if the key is not replicated.
    package func rule(for key: ObjectKey) -> ReplicationRule? {
        self.rules.lazy.filter { $0.isEnabled && key.bytes.starts(with: $0.prefix) }.max {
            $0.priority < $1.priority
        }
    }

    package func passesDeletions(of key: ObjectKey) -> Bool {
        self.allowsDeletions && self.rule(for: key)?.passesDeletions == true
    }

    /// Continues the replication `old` if that covers the same keys; otherwise starts an initial sync.
    package mutating func succeed(_ old: ReplicationSettings?, at now: HybridTime) {
        self.generation = 0
        self.started = now
        guard let old, old.target == self.target, old.prefixes == self.prefixes, old.scope == self.scope else { return }
        self.generation = old.generation
        self.started = old.started
    }

    private var prefixes: Set<[UInt8]> { Set(self.rules.filter(\.isEnabled).map(\.prefix)) }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.target = try ReplicationTarget(from: &reader)
        self.allowsDeletions = try reader.readBool()
        self.isDelegated = try reader.readBool()
        self.isPaused = try reader.readBool()
        self.resyncSeconds = try reader.read()
        self.dropsLocks = try reader.readBool()
        self.bytesPerSecond = try reader.read()
        self.released = try HybridTime(from: &reader)
        self.scope = try ReplicationScope(from: &reader)
        self.pointSeconds = try reader.read()
        self.role = try reader.readText()
        self.rules = try reader.readList(limit: Self.rulesMax)
        self.generation = try reader.read()
        self.started = try HybridTime(from: &reader)
    }

    package func encode(into writer: inout ByteWriter) {
        self.target.encode(into: &writer)
        writer.write(self.allowsDeletions)
        writer.write(self.isDelegated)
        writer.write(self.isPaused)
        writer.write(self.resyncSeconds)
        writer.write(self.dropsLocks)
        writer.write(self.bytesPerSecond)
        self.released.encode(into: &writer)
        self.scope.encode(into: &writer)
        writer.write(self.pointSeconds)
        writer.writeString(self.role)
        writer.writeList(self.rules)
        writer.write(self.generation)
        self.started.encode(into: &writer)
    }
}

/// How far the resync of a bucket with its target has come: the bytes of a document.
///
///     generation u64 | number u32 | position bytes? | finished u64? | target u64? | doubted u64?
///     | doubts u32 | differed u64? | witnesses: u32 count, each a key
package struct ResyncProgress: Hashable, Sendable, BinaryRecord {
    package static let witnessesMax = 2

    /// The ``ReplicationSettings/generation`` to which it belongs.
    package let generation: UInt64
    /// Counts the starts, so that a checkpoint cannot replace the request for a new resync.
    package private(set) var number: UInt32 = 0
    /// The last key that is done; empty at the beginning, and nil while no resync runs.
    package var position: [UInt8]? = []
    /// When the last resync has ended; nil until the initial sync has found all keys.
    package private(set) var finished: HybridTime?
    /// The identity that the target had at the last probe; nil before the first one.
    package var target: UInt64?
    /// Since when the target may lack what it once had; nil once a resync has ended after that.
    package private(set) var doubted: HybridTime?
    /// Counts the doubts.
    package private(set) var doubts: UInt32 = 0
    /// When a resync has found that a target with recovery points differs (rule POINT-9).
    ///
    /// It is nil once a later resync has found no difference.
    package var differed: HybridTime?
    /// Keys that have lately been sent: a target that returns with older disks lacks them.
    package var witnesses: [ObjectKey] = []

    init(generation: UInt64) { self.generation = generation }

    /// Begins at the first key.
    package mutating func restart() {
        self.number &+= 1
        self.position = []
    }

    /// Begins at the first key, since the target may have lost objects (rule REPL-10).
    package mutating func doubt(at now: HybridTime) {
        self.doubted = self.doubted ?? now
        self.doubts &+= 1
        self.restart()
    }

    package mutating func finish(at now: HybridTime) {
        if let differed = self.differed, let last = self.finished, differed <= last {
            self.differed = nil
        }
        self.position = nil
        self.finished = now
        self.doubted = nil
    }

    /// Whether each key that the target may lack has a pending replication.
    package var isComplete: Bool { self.finished != nil && self.doubted == nil }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.generation = try reader.read()
        self.number = try reader.read()
        self.position = try reader.readOptional { reader throws(RecordError) in
            try reader.readBytes(limit: Limit.keyBytes)
        }
        self.finished = try reader.readOptional()
        self.target = try reader.readOptional()
        self.doubted = try reader.readOptional()
        self.doubts = try reader.read()
        self.differed = try reader.readOptional()
        self.witnesses = try reader.readList(limit: Self.witnessesMax)
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self.generation)
        writer.write(self.number)
        writer.writeOptional(self.position) { $0.writeBytes($1) }
        writer.writeOptional(self.finished)
        writer.writeOptional(self.target)
        writer.writeOptional(self.doubted)
        writer.write(self.doubts)
        writer.writeOptional(self.differed)
        writer.writeList(self.witnesses)
    }
}

extension BucketSettings {
    /// Nil if the bucket has no target; its change has checked that the document can be decoded.
    package var replication: ReplicationSettings? {
        self[.replication].flatMap { try? ReplicationSettings(decoding: $0) }
    }

    /// The progress for these settings; that of earlier ones does not count.
    package func resync(of replication: ReplicationSettings) -> ResyncProgress {
        if let stored = self[.resync].flatMap({ try? ResyncProgress(decoding: $0) }),
            stored.generation == replication.generation
        {
            return stored
        }
        return ResyncProgress(generation: replication.generation)
    }

    /// Gives a replication that starts the generation which the change begins.
    package mutating func startReplication(in generation: UInt64) {
        guard var replication = self.replication, replication.generation == 0 else { return }
        replication.generation = generation
        self[.replication] = replication.encoded
    }

    /// Prepares settings from a backup: their target may have become the only good site.
    ///
    /// A bucket that is a target gets a new identity, so that its source compares it.
    package mutating func pauseReplication(at now: HybridTime) {
        var source = self.acceptedSource
        source?.since = now
        self[.acceptedSource] = source?.encoded
        self[.resync] = nil
        self[.rounds] = nil
        guard var replication = self.replication else { return }
        replication.isPaused = true
        replication.succeed(nil, at: now)
        self[.replication] = replication.encoded
    }
}
