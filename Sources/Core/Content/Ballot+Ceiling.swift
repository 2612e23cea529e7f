package import StoreModel

extension Ballot {
    /// Distance between a ballot and a ceiling drawn for it, in rounds: one second of a clock's microseconds.
    ///
    /// Retries within that second need no new reference. Source: docs/protocol/content.md, "Ceilings".
    package static let ceilingRounds: UInt64 = 1_000_000

    /// The ceiling of a new reference for this ballot.
    package var ceiling: Ballot {
        let ceiling = Ballot(
            round: min(self.round + Self.ceilingRounds, Self.highestRound),
            node: self.node,
            incarnation: self.incarnation,
            sequence: self.sequence
        )
        assert(ceiling >= self || self.round > Self.highestRound, "A ceiling does not lie below its ballot.")
        return ceiling
    }

    /// The ceiling of a version that is proposed at this ballot, if `held` is the ceiling of its existing reference.
    ///
    /// A function of the ballot alone, so that the proposed value and the reference agree.
    package func ceiling(atLeast held: Ballot) -> Ballot {
        let ceiling = self <= held ? held : self.ceiling
        assert(ceiling >= held, "A ceiling is never lowered.")
        assert(ceiling >= self || self.round > Self.highestRound, "A ceiling does not lie below its ballot.")
        return ceiling
    }
}
