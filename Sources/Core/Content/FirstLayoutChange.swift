package import Register
package import StoreModel

/// Creates the first layout, unless one exists.
package struct FirstLayoutChange: RegisterChange {
    package let layout: LayoutRecord

    package init(_ layout: LayoutRecord) {
        assert(layout.epoch == 1, "Epochs begin at 1.")
        assert(!layout.isJoint, "The first layout is stable.")
        self.layout = layout
    }

    /// The outcome is the layout in force after the change.
    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<LayoutRecord> {
        if let body = value?.body { return .keep(try LayoutRecord(decoding: body)) }
        let encoded = self.layout.encoded
        try RegisterKey.layout.checkRecord(encoded)
        return .write(body: encoded, hasGarbage: false, self.layout)
    }
}
