package import StoreModel

extension Ballot {
    /// How far the ceiling of a new reference lies ahead of the clock, in rounds: one second of its microseconds.
    ///
    /// Retries within that second need no new reference. Source: docs/protocol/content.md, "Ceilings".
    package static let ceilingRounds: UInt64 = 1_000_000
    /// The least distance between a ballot and its ceiling, in rounds.
    ///
    /// Each overwrite needs a ballot above the ceiling before it. So this has to be less than the microseconds that one
    /// takes, or a busy key would drive the ballots ever further ahead of the clock.
    package static let ceilingRoundsMin: UInt64 = 500

    /// The ceiling to which a reference is raised for this ballot.
    package var ceiling: Ballot { self.ceiling(round: self.round + Self.ceilingRoundsMin) }

    /// The ceiling of a new reference for this ballot, if the clock shows `wallMicroseconds`.
    package func ceiling(at wallMicroseconds: UInt64) -> Ballot {
        let ceiling = max(self.ceiling, self.ceiling(round: wallMicroseconds + Self.ceilingRounds))
        assert(ceiling >= self || self.round > Self.highestRound, "A ceiling does not lie below its ballot.")
        return ceiling
    }

    private func ceiling(round: UInt64) -> Ballot {
        Ballot(
            round: min(round, Self.highestRound),
            node: self.node,
            incarnation: self.incarnation,
            sequence: self.sequence
        )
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
