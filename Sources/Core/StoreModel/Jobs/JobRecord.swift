/// The id of a job: 64 random bits.
package struct JobID: Hashable, Sendable, CustomStringConvertible {
    package let value: UInt64

    package init(value: UInt64) { self.value = value }

    /// Parses 16 hexadecimal digits in lower case.
    package init?(_ text: String) {
        guard let value = UInt64(text, radix: 16), Hexadecimal.text(value) == text else { return nil }
        self.value = value
    }

    package var description: String { Hexadecimal.text(self.value) }
}

/// The durable record of a job, which copies, moves or deletes the keys of a prefix.
///
///     counting ─► running ─► done
///         └──────────┴─────► cancelled, failed
///
/// Source: docs/protocol/jobs.md. Bytes: docs/format/records.md, "Jobs".
package struct JobRecord: Hashable, Sendable, BinaryRecord {
    package enum State: UInt8, Hashable, Sendable, BinaryRecord {
        case counting = 1
        case running = 2
        /// All keys were processed; some may have failed.
        case done = 3
        case cancelled = 4
        /// ``JobRecord/failure`` has ended the job early.
        case failed = 5

        package var isActive: Bool { self == .counting || self == .running }
    }

    /// The page of keys that the runner has begun.
    ///
    /// A node that continues a move or a deletion counts the keys that are gone from it as done.
    package struct Page: Hashable, Sendable {
        package let last: ObjectKey
        package let count: KeyCount

        package init(last: ObjectKey, count: KeyCount) {
            self.last = last
            self.count = count
        }
    }

    package let id: JobID
    package let definition: JobDefinition
    package var sender: JobSender
    /// The job ends if a bucket is deleted, even if another one gets its name.
    package let sourceBucket: BucketID
    /// That of the source for a deletion.
    package let targetBucket: BucketID
    package let created: HybridTime
    /// The job replaces no target, and a deletion removes no key, that changes in this generation of ``targetBucket``
    /// or later.
    ///
    /// A job from before ``ClusterFormat/fourth`` has none, and goes by ``created``.
    package var generation: UInt64?
    /// When the runner has last written the record.
    package var updated: HybridTime
    package var state = State.counting
    package var failure: JobProblem?
    /// Whether a client has asked to stop; the runner then ends the job.
    package var isCancelling = false
    /// The node that runs the job.
    package var runner: NodeID
    /// Counts the runner's writes: another node takes the job over if this stands still.
    package var revision: UInt64 = 0
    /// All keys up to this name are counted or processed; nil at the beginning of both states.
    package var position: [UInt8]?
    package var page: Page?
    package var progress = JobProgress()
    /// What the counted keys look like.
    package var formats: [PathBoundFormat] = []

    /// Whether a copy has got a new time although the job keeps times (rule JOB-5).
    package var hasRenewedTimes = false
    /// Set exactly for an import.
    package var run: ImportRun?

    /// What the sender has to know, although no key fails for it.
    package var warnings: [String] {
        let times =
            "Some objects have a new Last-Modified, since their targets had versions, a later time or object"
            + " lock. Time travel in tables may be wrong. See docs/reference/tables.md."
        return self.formats.compactMap { $0.warning(about: self.definition.operation) }
            + (self.hasRenewedTimes ? [times] : [])
    }

    package init(
        id: JobID,
        definition: JobDefinition,
        sender: JobSender,
        buckets: (source: BucketID, target: BucketID),
        created: HybridTime,
        runner: NodeID
    ) {
        self.id = id
        self.definition = definition
        self.sender = sender
        (self.sourceBucket, self.targetBucket) = buckets
        self.created = created
        self.updated = created
        self.runner = runner
    }

    /// Whether a key of ``targetBucket`` has changed after the job's start; `since` is that of its record (rule JOB-2).
    package func precedesChange(since: UInt64, at time: HybridTime) -> Bool {
        self.generation.map { since >= $0 } ?? (time >= self.created)
    }

    /// Ends the job, and drops what only a runner needs.
    package mutating func end(as state: State, failure: JobProblem? = nil) {
        assert(!state.isActive && (state == .failed) == (failure != nil), "A failed job says why.")
        self.state = state
        self.failure = failure
        self.position = nil
        self.page = nil
        self.run?.cursor = nil
        self.run?.ofPage = KeyCount()
        self.run?.waitingSince = nil
        self.sender.context = []
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.id = JobID(value: try reader.read())
        self.definition = try JobDefinition(from: &reader)
        self.sender = try JobSender(from: &reader)
        self.sourceBucket = try BucketID(from: &reader)
        self.targetBucket = try BucketID(from: &reader)
        self.created = try HybridTime(from: &reader)
        self.updated = try HybridTime(from: &reader)
        self.state = try State(from: &reader)
        self.failure = try reader.readOptional()
        let flags: UInt8 = try reader.read()
        guard flags < 16 else { throw .unknownTag(flags) }
        self.isCancelling = flags & 1 != 0
        self.hasRenewedTimes = flags & 4 != 0
        self.runner = try NodeID(from: &reader)
        self.revision = try reader.read()
        self.position = try reader.readOptional { reader throws(RecordError) in
            try reader.readBytes(limit: Limit.keyBytes)
        }
        self.page = try reader.readOptional { reader throws(RecordError) in
            Page(last: try ObjectKey(from: &reader), count: try KeyCount(from: &reader))
        }
        self.progress = try JobProgress(from: &reader)
        if self.definition.operation == .import { self.run = try ImportRun(from: &reader) }
        if flags & 8 != 0 { self.generation = try reader.read(UInt64.self) }
        guard flags & 2 != 0 else { return }
        self.formats = try reader.readList(limit: PathBoundFormat.allCases.count)
        guard !self.formats.isEmpty else { throw .invalid("formats of a job") }
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self.id.value)
        self.definition.encode(into: &writer)
        self.sender.encode(into: &writer)
        self.sourceBucket.encode(into: &writer)
        self.targetBucket.encode(into: &writer)
        self.created.encode(into: &writer)
        self.updated.encode(into: &writer)
        self.state.encode(into: &writer)
        writer.writeOptional(self.failure)
        let warnings: UInt8 = (self.formats.isEmpty ? 0 : 2) | (self.hasRenewedTimes ? 4 : 0)
        writer.write(UInt8(self.isCancelling ? 1 : 0) | warnings | UInt8(self.generation == nil ? 0 : 8))
        self.runner.encode(into: &writer)
        writer.write(self.revision)
        writer.writeOptional(self.position) { $0.writeBytes($1) }
        writer.writeOptional(self.page) { writer, page in
            page.last.encode(into: &writer)
            page.count.encode(into: &writer)
        }
        self.progress.encode(into: &writer)
        assert((self.definition.operation == .import) == (self.run != nil), "The operation decides.")
        self.run?.encode(into: &writer)
        if let generation = self.generation { writer.write(generation) }
        if !self.formats.isEmpty { writer.writeList(self.formats) }
    }
}

/// All jobs of the cluster, in one register.
///
///     version u8 = 1 | jobs: u32 count, each
package struct JobsRecord: Hashable, Sendable, BinaryRecord {
    /// Oldest first, at most ``Limit/jobs``.
    package var jobs: [JobRecord]

    package init(_ jobs: [JobRecord]) { self.jobs = jobs }

    /// The record in the body of a register's value; an empty one for nil.
    package init(body: [UInt8]?) throws(RecordError) {
        if let body { try self.init(decoding: body) } else { self.init([]) }
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let version: UInt8 = try reader.read()
        guard version == 1 else { throw .unsupportedVersion(version) }
        self.jobs = try reader.readList(limit: Limit.jobs)
    }

    package func encode(into writer: inout ByteWriter) {
        assert(self.jobs.count <= Limit.jobs, "Jobs are bounded.")
        writer.write(UInt8(1))
        writer.writeList(self.jobs)
    }
}

extension [JobRecord] {
    /// The last import into a bucket; only that one can be active.
    package func importing(_ bucket: BucketID) -> JobRecord? {
        self.last { $0.run != nil && $0.targetBucket == bucket }
    }

    /// The active rollback or fork that writes to a bucket.
    package func restoring(_ bucket: BucketID) -> JobRecord? {
        self.first {
            $0.state.isActive && $0.definition.snapshot != nil && $0.targetBucket == bucket
        }
    }
}
