package import Register
package import StoreModel

/// Takes a subscriber off the oldest entries of an outbox, and removes entries without any.
///
/// It is a compare-and-swap on the oldest entry, so of two dispatchers exactly one goes on. Source:
/// docs/protocol/events.md, rule FEED-5.
package struct AcknowledgeChange: RegisterChange {
    package enum Outcome: Hashable, Sendable {
        /// The subscriber has no further entry, or the proposer of its next one delivers that.
        case done
        /// The caller goes on with the subscriber's entries in this outbox.
        case next(KeyOutbox)
        /// Another dispatcher has acknowledged the first entry, and goes on; nothing changes.
        case overtaken
    }

    private let first: Sequencer?
    private let last: Sequencer
    private let subscriber: SubscriberID
    private let now: HybridTime

    /// `first` is the subscriber's oldest entry in a chosen record, and `last` is in that record.
    ///
    /// Without `first` any of the entries may be the oldest: dead letters must leave the outbox.
    package init(from first: Sequencer?, through last: Sequencer, for subscriber: SubscriberID, at now: HybridTime) {
        self.first = first
        self.last = last
        self.subscriber = subscriber
        self.now = now
    }

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Outcome> {
        var record = try ObjectRecord(value)
        func head() -> Int? {
            record.outbox.entries.firstIndex { $0.subscribers.contains(self.subscriber) }
        }
        guard let oldest = head().map({ record.outbox.entries[$0].event.sequencer }), oldest == self.first ?? oldest,
            oldest <= self.last
        else { return .keep(.overtaken) }
        for index in record.outbox.entries.indices where record.outbox.entries[index].event.sequencer <= self.last {
            record.outbox.entries[index].subscribers.removeAll { $0 == self.subscriber }
        }
        record.outbox.entries.removeAll { $0.subscribers.isEmpty }
        var outcome = Outcome.done
        if let next = head(), record.outbox.entries[next].event.sequencer.ballot != ballot {
            record.outbox.entries[next].touched = self.now
            outcome = .next(record.outbox)
        }
        return record.decision(outcome).checked(after: value, at: ballot)
    }
}

/// Stores a dead letter in its register, or removes it; either can be repeated.
package enum DeadLetterChange: RegisterChange {
    case store(DeadLetter)
    case remove

    package func apply(to value: RegisterValue?, ballot: Ballot) -> ChangeDecision<Void> {
        let body: [UInt8]? = if case .store(let letter) = self { letter.encoded } else { nil }
        return value?.body == body ? .keep(()) : .write(body: body, hasGarbage: false, ())
    }
}
