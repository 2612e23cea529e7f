/// An event, with the subscribers that have not got it yet.
///
///     event | touched u64 | subscribers: u32 count, each
package struct PendingChange: Hashable, Sendable, BinaryRecord {
    package var event: ChangeEvent
    /// When a node last took on the delivery; other nodes leave it to that one for a while.
    package var touched: HybridTime
    /// 1 to ``Limit/subscribers``.
    package var subscribers: [SubscriberID]

    package init(_ event: ChangeEvent, for subscribers: [SubscriberID]) {
        assert((1...Limit.subscribers).contains(subscribers.count), "An entry has subscribers.")
        self.event = event
        self.touched = event.time
        self.subscribers = subscribers
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.event = try ChangeEvent(from: &reader)
        self.touched = try HybridTime(from: &reader)
        self.subscribers = try reader.readList(limit: Limit.subscribers)
        guard !self.subscribers.isEmpty else { throw .invalid("subscribers of an event") }
    }

    package func encode(into writer: inout ByteWriter) {
        self.event.encode(into: &writer)
        self.touched.encode(into: &writer)
        writer.writeList(self.subscribers)
    }
}

/// The transactional outbox of one key: its events that wait for delivery.
///
///     entries: u32 count, each | offered entry?
///
/// Source: docs/protocol/events.md.
package struct KeyOutbox: Hashable, Sendable, BinaryRecord {
    /// The last change before the outbox is full may add many entries at once.
    package static let entriesMax = 2 * Limit.outboxEntries

    /// Oldest first.
    package var entries: [PendingChange] = []
    /// The entry of a pending rename to this key; it is appended if the version arrives.
    package var offered: PendingChange? {
        get { self.offers.first }
        set { self.offers = newValue.map { [$0] } ?? [] }
    }
    /// An array keeps the large entry out of each object record in memory.
    private var offers: [PendingChange] = []

    package init() {}

    package var isEmpty: Bool { self.entries.isEmpty && self.offers.isEmpty }

    /// Whether changes with events are refused (rule FEED-7).
    package var isFull: Bool { self.entries.count >= Limit.outboxEntries }

    /// Whether the events of a failing receiver have to make room (rule FEED-7).
    package var isHalfFull: Bool { self.entries.count >= Limit.outboxEntries / 2 }

    /// The subscribers that wait, in the order of their first entries.
    package var subscribers: [SubscriberID] {
        var found: [SubscriberID] = []
        for entry in self.entries {
            for id in entry.subscribers where !found.contains(id) { found.append(id) }
        }
        return found
    }

    /// Appends an entry, and gives it the next sequencer of the change's ballot.
    package mutating func append(_ entry: PendingChange, at ballot: Ballot) {
        var entry = entry
        entry.event.sequencer = Sequencer(ballot)
        if let last = self.entries.last?.event.sequencer, last.ballot == ballot {
            entry.event.sequencer = Sequencer(ballot, position: last.position &+ 1)
        }
        self.entries.append(entry)
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.entries = try reader.readList(limit: Self.entriesMax)
        self.offered = try reader.readOptional()
        guard !self.isEmpty, self.offered == nil || !self.isFull else { throw .invalid("outbox") }
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeList(self.entries)
        writer.writeOptional(self.offered)
    }
}

extension ObjectRecord {
    /// Whether an encoded record has an ``outbox`` that is not empty.
    package static func hasOutbox(in body: [UInt8]?) -> Bool {
        body.map { $0.count > 1 && $0[1] & Self.outboxFlag != 0 } ?? false
    }

    /// The encoded ``outbox`` of an encoded record; nil if it is empty.
    package static func outboxBytes(in body: [UInt8]?) throws(RecordError) -> [UInt8]? {
        guard let body, Self.hasOutbox(in: body) else { return nil }
        var reader = ByteReader(body)
        return try Head(from: &reader).outbox
    }

    /// The ``outbox`` of an encoded record, without decoding its versions.
    package static func outbox(in body: [UInt8]?) throws(RecordError) -> KeyOutbox {
        try Self.outboxBytes(in: body).map(KeyOutbox.init(decoding:)) ?? KeyOutbox()
    }
}
