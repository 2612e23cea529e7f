package import StoreModel

/// Options of a change.
package struct ChangeOptions: Sendable {
    /// A ballot prepared earlier and not used yet.
    package var prepared: PreparedBallot?
    /// No new attempt starts after it; finding out the result may take a little longer.
    package var deadline: Duration
    /// The caller's last change of the register.
    ///
    /// If no other has followed, the accept also promises a ballot for the caller's next change.
    package var ownLastOperation: OperationID?
    /// Attempts that may be lost to other proposers; nil continues until the deadline.
    ///
    /// After this many the changes end as `contended`, provided that they can have no effect any more. A slow one
    /// counts ``Rounds/slowLoss`` times.
    package var lostMax: Int?
    /// Waits for a generation of the bucket that passes a fence; nil if there is none.
    ///
    /// A fenced change needs it to find out whether an accept that it has sent takes effect.
    package var generationBehindFence: (@Sendable (UInt64) async -> UInt64?)?

    package init(
        prepared: PreparedBallot? = nil,
        deadline: Duration,
        ownLastOperation: OperationID? = nil,
        lostMax: Int? = nil
    ) {
        assert(lostMax.map { $0 > 0 } ?? true, "At least one attempt may be lost.")
        self.prepared = prepared
        self.deadline = deadline
        self.ownLastOperation = ownLastOperation
        self.lostMax = lostMax
    }

    func yields(after lost: Int) -> Bool { self.lostMax.map { lost >= $0 } ?? false }
}

/// The result of combined changes.
package struct CombinedResult: Sendable {
    /// Nil if all of them were withdrawn, without an effect.
    package let result: Result<Changed<CombinedChange.Outcome>?, RegisterError>
    /// Attempts lost to other proposers.
    package let lost: Int

    package init(result: Result<Changed<CombinedChange.Outcome>?, RegisterError>, lost: Int) {
        self.result = result
        self.lost = lost
    }

    init(_ completion: ChangeProgress<CombinedChange>.Completion, lost: Int) {
        self.lost = lost
        switch completion {
        case .done(let changed): self.result = .success(changed)
        case .refused(.error(let error)): self.result = .failure(error)
        case .refused(.withdrawn): self.result = .success(nil)
        }
    }
}
