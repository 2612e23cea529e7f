package import Register
package import StoreModel

/// Creates the layout that follows the current one, unless another already does.
///
/// It is proposed only to the replicas of the layout that it follows: each layout is decided once, by the system
/// replica set of the one before, so the layouts form a single chain. Earlier layouts in the register do not matter.
/// Source: docs/protocol/layout.md, "Changing the layout".
package struct NextLayoutChange: RegisterChange {
    package let layout: LayoutRecord

    package init(_ layout: LayoutRecord) {
        assert(layout.epoch > 1, "The first layout follows no other.")
        self.layout = layout
    }

    /// The outcome is the layout that follows.
    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<LayoutRecord> {
        if let body = value?.body {
            let record = try LayoutRecord(decoding: body)
            if record.epoch >= self.layout.epoch { return .keep(record) }
        }
        let encoded = self.layout.encoded
        try RegisterKey.layout.checkRecord(encoded)
        return .write(body: encoded, hasGarbage: false, self.layout)
    }
}
