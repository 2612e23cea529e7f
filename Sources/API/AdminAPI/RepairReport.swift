/// Background work that an operator can start.
package enum RepairWork: String, Hashable, Sendable, Codable, CaseIterable {
    /// A repair round: finds and restores missing replicas of chunks.
    case repair
    /// A scrub pass: reads and verifies all chunks of the node.
    case scrub
}

/// Progress of a node's repair and scrub: `GET /v1/repairs`.
package struct RepairReport: Hashable, Sendable, Codable {
    package struct Repair: Hashable, Sendable, Codable {
        package var running = false
        /// Rounds completed since the node's start.
        package var rounds = 0
        /// End of the last round, in seconds since 1970; null before the first.
        package var lastEnd: Double?
        /// Results of the last round; copies are replicas of chunks.
        package var manifests = 0
        package var copiesChecked = 0
        package var copiesRepaired = 0
        package var handoffsReturned = 0
        package var bytesMoved: UInt64 = 0
        /// Copies that are missing in the node's share now; null while that is being checked.
        package var copiesMissing: Int?
        /// Length of the repair queue, and the age of its oldest entry.
        package var waiting = 0
        package var oldestSeconds: Double = 0
        /// Queued repairs since the node's start that succeeded, and that found no intact copy.
        package var replaced = 0
        package var givenUp = 0
        /// Chunks without any replica, which layout changes left behind since the node's start.
        package var chunksLost = 0
        /// The stripes of that share; null if there are none, or while they are being checked.
        package var stripes: StripeReport?

        package init() {}
    }

    package struct Scrub: Hashable, Sendable, Codable {
        /// Whether a pass started by an operator is in progress, at full speed.
        package var running = false
        /// Passes completed since the node's start.
        package var passes = 0
        /// End of the last pass, in seconds since 1970; null before the first.
        package var lastEnd: Double?
        /// Progress of the present pass.
        package var bytesRead: UInt64 = 0
        package var bytesTotal: UInt64 = 0
        /// Corrupt chunks found since the node's start.
        package var damaged = 0
        /// The paths of the disks that are out of service, which no pass reads; null without any.
        package var failedDisks: [String]?

        package init() {}
    }

    package var repair = Repair()
    package var scrub = Scrub()

    package init() {}
}

/// Stripes of coded content by their spare chunks.
package struct StripeReport: Hashable, Sendable, Codable {
    /// With two spare chunks or more, with one, and with none.
    package var twoSpares: Int
    package var oneSpare: Int
    package var noSpare: Int
    /// The nodes that respond have too few of their chunks.
    package var lost: Int

    /// `counts` has the stripes by their spare, and the lost ones under -1; nil if it is empty.
    package init?(_ counts: [Int: Int]) {
        guard !counts.isEmpty else { return nil }
        self.twoSpares = counts.filter { $0.key >= 2 }.values.reduce(0, +)
        self.oneSpare = counts[1] ?? 0
        self.noSpare = counts[0] ?? 0
        self.lost = counts[-1] ?? 0
    }
}
