/// The keys of a bucket that only a running rollback may write.
///
/// Problem: a rollback restores key by key. A client that writes meanwhile builds on a state that never existed, and
/// its table becomes unreadable. Idea: the bucket's record names the keys and the job, and both the beginning and the
/// end of that start a new generation. Invariant: in a generation with a freeze, nothing but its job changes more of
/// these keys than their locks.
///
///     job id u64 | bucket name and prefix | is single key flag | began u64
///
/// Source: docs/protocol/snapshots.md, rules RESTORE-6 and RESTORE-7.
package struct WriteFreeze: Hashable, Sendable, BinaryRecord {
    /// The rollback, whose record is created after the freeze.
    package let job: JobID
    package let keys: KeyPrefix
    /// Whether the prefix is a whole key.
    package let isSingleKey: Bool
    package let began: HybridTime

    package init(of keys: KeyPrefix, isSingleKey: Bool, for job: JobID, at now: HybridTime) {
        self.job = job
        self.keys = keys
        self.isSingleKey = isSingleKey
        self.began = now
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.job = JobID(value: try reader.read())
        self.keys = try KeyPrefix(from: &reader)
        self.isSingleKey = try reader.readBool()
        self.began = try HybridTime(from: &reader)
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self.job.value)
        self.keys.encode(into: &writer)
        writer.write(self.isSingleKey)
        self.began.encode(into: &writer)
    }

    /// Whether the key with these bytes is frozen.
    package func covers(_ key: [UInt8]) -> Bool {
        self.isSingleKey ? key == self.keys.bytes : key.starts(with: self.keys.bytes)
    }

    /// Whether a job may have to write a frozen key.
    package func conflicts(with job: JobDefinition) -> Bool {
        let written = [job.target, job.operation == .copy ? nil : job.source].compactMap(\.self)
        return !job.isDryRun
            && written.contains { other in
                let includesFrozen = !job.isSingleKey && self.keys.bytes.starts(with: other.bytes)
                return other.bucket == self.keys.bucket && (self.covers(other.bytes) || includesFrozen)
            }
    }
}
