import Logging
import MetadataClient
import ObjectStore
import PeerProtocol
import Register
import Runtime
import StoreModel

/// Damaged rows of the local node.
///
/// Source: docs/protocol/registers.md, "Damaged rows".
extension AntiEntropy {
    /// Ballots tried for one repair.
    private static let repairsMax = 5

    /// Rows in one page.
    private static let damagedPage = 100

    /// Replaces a damaged row by what the other replicas commit at a new ballot.
    ///
    /// The damaged row counts in none of their majorities. The ballot must be above all that the own replica may have
    /// promised, or another one is tried.
    ///
    /// - Returns: false if the row is still damaged.
    func repair(_ key: RegisterKey) async throws -> Bool {
        var above = Ballot.zero
        for _ in 0..<Self.repairsMax {
            let lowest = above
            let state = try await self.metadata.completing(key) { generation throws(RegisterError) in
                try await self.metadata.proposer.recommit(
                    key,
                    generation: generation,
                    above: lowest,
                    deadline: self.metadata.settings.registerTimeout
                )
            }
            guard let value = state.value else { return false }
            switch try await self.local.register(key, .repair(state.ballot, value)) {
            case .accepted: return true
            case .conflict(let newest): above = max(newest, state.ballot)
            default: return false
            }
        }
        return false
    }

    /// Repairs the rows that requests have found damaged.
    func repairKnownDamage(into summary: inout GarbageSummary) async {
        let scan = ScanRequest(.damaged(all: false), after: nil, limit: Self.damagedPage)
        guard let page = await self.ownRows(scan), !page.rows.isEmpty else { return }
        let repaired = await self.repairAll(page)
        summary.repaired += repaired
        summary.postponed += page.rows.count - repaired
    }

    /// Scrubber of rows: reads all rows of the local node, and repairs the damaged ones.
    ///
    /// The node remembers a bounded number of damaged rows, so a pass that repairs many is followed by another one.
    package func scrub() async -> AntiEntropySummary {
        var summary = AntiEntropySummary()
        var repairedBefore: Int
        repeat {
            repairedBefore = summary.repaired
            await self.scrubOnce(into: &summary)
        } while summary.repaired - repairedBefore >= Self.damagedPage && !Task.isCancelled
        self.instruments.record(summary)
        return summary
    }

    private func scrubOnce(into summary: inout AntiEntropySummary) async {
        do {
            for try await page in self.local.pages(of: .damaged(all: true), pageRows: Self.damagedPage) {
                let repaired = await self.repairAll(page)
                summary.repaired += repaired
                summary.postponed += page.rows.count - repaired
            }
        } catch {
            self.logger.debug("the scrub of rows is postponed", metadata: ["error": "\(error)"])
            summary.postponed += 1
        }
    }

    /// - Returns: the number of rows that are intact now.
    private func repairAll(_ page: ScanPage) async -> Int {
        let outcomes = await self.metadata.inParallel(page.rows.map(\.key)) { key in
            await self.logger.attempt("repair \(key)") { try await self.repair(key) } ?? false
        }
        return outcomes.count { $0.outcome }
    }
}
