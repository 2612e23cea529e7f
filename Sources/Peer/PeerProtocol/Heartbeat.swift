package import StoreModel

/// What a node tells each other member about its disk, whenever that has changed.
///
///     progress | serial u64 | is full u8
package struct Heartbeat: Hashable, Sendable, BinaryRecord {
    /// What the sender has synced; the receiver remembers it durably.
    package let progress: NodeProgress
    /// Counts the heartbeats of one incarnation, so that a delayed one replaces no later one.
    package let serial: UInt64
    /// Whether the sender's free space is within its reserve.
    package let isFull: Bool

    package init(_ progress: NodeProgress, serial: UInt64, isFull: Bool) {
        self.progress = progress
        self.serial = serial
        self.isFull = isFull
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.progress = try NodeProgress(from: &reader)
        self.serial = try reader.read()
        self.isFull = try reader.readBool()
    }

    package func encode(into writer: inout ByteWriter) {
        self.progress.encode(into: &writer)
        writer.write(self.serial)
        writer.write(self.isFull)
    }

    /// Whether it was sent after another one of the same node.
    package func follows(_ other: Heartbeat) -> Bool {
        (self.progress.start.incarnation, self.serial) > (other.progress.start.incarnation, other.serial)
    }
}
