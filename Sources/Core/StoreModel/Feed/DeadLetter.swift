/// A subscription in the whole cluster: one webhook of one bucket.
///
///     bucket u64 | subscriber
package struct SubscriptionID: Hashable, Sendable, BinaryRecord {
    package let bucket: BucketID
    package let subscriber: SubscriberID

    package init(of bucket: BucketID, subscriber: SubscriberID) {
        self.bucket = bucket
        self.subscriber = subscriber
    }

    /// The id under which nodes count the dead letters, as if they were the objects of a bucket.
    package var account: BucketID { BucketID(StableHash.value(ofWords: self.encoded)) }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.bucket = try BucketID(from: &reader)
        self.subscriber = try SubscriberID(from: &reader)
    }

    package func encode(into writer: inout ByteWriter) {
        self.bucket.encode(into: &writer)
        self.subscriber.encode(into: &writer)
    }
}

/// Names an event for one subscription; the names of one key sort as its events do.
///
///     subscription | sequencer | hash of the object's key u64
package struct EventID: Hashable, Sendable, BinaryRecord, CustomStringConvertible {
    package let subscription: SubscriptionID
    private let sequencer: Sequencer
    private let keyHash: UInt64

    package init(_ sequencer: Sequencer, of key: ObjectKey, for subscription: SubscriptionID) {
        self.subscription = subscription
        self.sequencer = sequencer
        self.keyHash = StableHash.value(ofWords: key.bytes)
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.subscription = try SubscriptionID(from: &reader)
        self.sequencer = try Sequencer(from: &reader)
        self.keyHash = try reader.read()
    }

    package func encode(into writer: inout ByteWriter) {
        self.subscription.encode(into: &writer)
        self.sequencer.encode(into: &writer)
        writer.write(self.keyHash)
    }

    package var description: String { Hexadecimal.text(self.encoded) }
}

/// An event that has left its outbox undelivered: the record of a register of its own.
///
///     version u8 = 1 | object key | event
package struct DeadLetter: Hashable, Sendable, BinaryRecord {
    package let key: ObjectKey
    package let event: ChangeEvent

    package init(_ event: ChangeEvent, of key: ObjectKey) {
        self.key = key
        self.event = event
    }

    package func id(for subscription: SubscriptionID) -> EventID {
        EventID(self.event.sequencer, of: self.key, for: subscription)
    }

    package func register(for subscription: SubscriptionID) -> RegisterKey {
        .deadLetter(self.id(for: subscription))
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let version: UInt8 = try reader.read()
        guard version == 1 else { throw .unsupportedVersion(version) }
        self.key = try ObjectKey(from: &reader)
        self.event = try ChangeEvent(from: &reader)
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(UInt8(1))
        self.key.encode(into: &writer)
        self.event.encode(into: &writer)
    }
}
