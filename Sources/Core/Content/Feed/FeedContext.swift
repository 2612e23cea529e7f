import Register
package import StoreModel

/// What a change needs in order to leave its events, and its pending replication, in its record.
///
///     recipients: u32 count, each a subscriber and its types u16 | sender | time u64 | copy u8
///     | context of replication?
///
/// Source: docs/protocol/events.md, rule FEED-1.
package final class FeedContext: Sendable, BinaryRecord {
    private typealias Recipient = (id: SubscriberID, types: EventTypes)

    private let recipients: [Recipient]
    private let sender: EventSender
    private let time: HybridTime
    private let isCopy: Bool
    private let replication: ReplicationContext?

    /// The context of a change by ``EventSender/current``; nil if no rule covers the key.
    package init?(
        of key: ObjectKey,
        rules: NotificationRules?,
        replication: ReplicationContext? = nil,
        at time: HybridTime,
        isCopy: Bool = false
    ) {
        var recipients: [Recipient] = []
        for rule in rules?.rules ?? [] where rule.covers(key) {
            guard let id = rules?.subscribers[rule.webhook] else { continue }
            if let index = recipients.firstIndex(where: { $0.id == id }) {
                recipients[index].types.formUnion(rule.types)
            } else {
                recipients.append((id, rule.types))
            }
        }
        guard !recipients.isEmpty || replication != nil else { return nil }
        self.replication = replication
        self.recipients = recipients
        self.sender = .current
        self.time = time
        self.isCopy = isCopy
    }

    /// The decision of `change`, with the events of its effects in the outbox.
    ///
    /// - Returns: nil if the outbox has no room for them.
    func announce<Change: RegisterChange>(
        _ decision: ChangeDecision<Change.Outcome>,
        of change: Change,
        after value: RegisterValue?,
        at ballot: Ballot
    ) throws(RecordError) -> ChangeDecision<Change.Outcome>? {
        guard case .write(let body, let hasGarbage, let nextAbove, let requests, let outcome) = decision else {
            return decision
        }
        let entries = change.effects(of: outcome).compactMap(self.entry)
        let effect = self.replication == nil ? nil : change.replicationEffect(of: outcome)
        guard !entries.isEmpty || effect != nil else { return decision }
        var record = try ObjectRecord(body: body, replacing: value)
        guard entries.isEmpty || !record.outbox.isFull else { return nil }
        if let effect { self.replication?.record(effect, in: &record, ballot: ballot, at: self.time) }
        if record.incoming != nil {
            assert(entries.count <= 1, "A rename has one effect at its target.")
            record.outbox.offered = entries.first
        } else {
            for entry in entries { record.outbox.append(entry, at: ballot) }
        }
        assert(record.outbox.entries.count <= KeyOutbox.entriesMax, "A change has bounded effects.")
        let announced = record.body
        guard announced?.count ?? 0 <= Limit.registerValueBytes else { return nil }
        return .write(body: announced, hasGarbage: hasGarbage, nextAbove: nextAbove, requests: requests, outcome)
    }

    /// Nil if no subscriber wants the effect.
    private func entry(of effect: ObjectEffect) -> PendingChange? {
        var effect = effect
        if effect.type == .put, self.isCopy { effect.type = .copy }
        if effect.type == .put, self.sender.isForm { effect.type = .post }
        let recipients = self.recipients.filter { $0.types.includes(effect.type) }
        guard !recipients.isEmpty else { return nil }
        if !recipients.contains(where: { $0.types.contains(.ofMinIO) }) { effect.metadata = nil }
        effect.shortenMetadata()
        return PendingChange(ChangeEvent(effect, at: self.time, by: self.sender), for: recipients.map(\.id))
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.recipients = try reader.readList(limit: Limit.subscribers) { reader throws(RecordError) in
            (try SubscriberID(from: &reader), EventTypes(rawValue: try reader.read()))
        }
        self.sender = try EventSender(from: &reader)
        self.time = try HybridTime(from: &reader)
        self.isCopy = try reader.readBool()
        self.replication = try reader.readOptional()
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeList(self.recipients) { writer, recipient in
            recipient.id.encode(into: &writer)
            writer.write(recipient.types.rawValue)
        }
        self.sender.encode(into: &writer)
        self.time.encode(into: &writer)
        writer.write(self.isCopy)
        writer.writeOptional(self.replication)
    }
}
