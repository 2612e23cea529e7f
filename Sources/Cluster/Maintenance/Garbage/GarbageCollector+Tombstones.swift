import Logging
import MetadataClient
import ObjectStore
import PeerProtocol
import Register
import Runtime
import StoreModel

extension GarbageCollector {
    /// Rows in one page.
    private static let tombstonePage = RequestBatcher.requestsMax

    /// Erases the rows of registers that were deleted longer than `tombstoneAge` ago.
    ///
    /// A replica that does not respond postpones all its partitions, since a tombstone may go only when all replicas
    /// have it. Source: docs/protocol/registers.md, "Erasing tombstones".
    func eraseTombstones(into summary: inout GarbageSummary) async {
        let age = self.metadata.settings.tombstoneAge
        let now = self.environment.time.wallMicroseconds
        guard now > age.wholeMicroseconds else { return }
        let old = HybridTime(microseconds: now - age.wholeMicroseconds)
        var postponed: Set<PartitionID> = []
        var position = self.tombstonePosition.value
        var rows = 0
        while rows < self.settings.collectionRows, !Task.isCancelled {
            let scan = ScanRequest(
                .tombstones(before: old.microseconds + 1),
                after: position,
                limit: min(Self.tombstonePage, self.settings.collectionRows - rows)
            )
            guard let page = await self.ownRows(scan) else { break }
            rows += page.rows.count
            let due = page.rows.filter {
                !postponed.contains($0.key.partition) && self.isDue($0.accepted.round, key: $0.key, after: age)
            }
            let outcomes = await self.metadata.inBatches(due.map(\.key)) {
                await self.erase($0, unusedSince: old)
            }
            for (key, outcome) in outcomes {
                switch outcome {
                case .erased: summary.erased += 1
                case .notNeeded: break
                case .postponed:
                    summary.postponed += 1
                    postponed.insert(key.partition)
                }
            }
            position = page.next
            guard position != nil else { break }
        }
        self.tombstonePosition.move(to: position)
    }

    private func erase(_ key: RegisterKey, unusedSince old: HybridTime) async -> EraseOutcome {
        await self.logger.attempt("erase tombstone \(key)") {
            try await self.metadata.completing(key) { generation throws(RegisterError) in
                #if INJECTED_BUGS
                if let outcome = try await self.eraseTooEarly(key, generation: generation) {
                    return outcome
                }
                #endif
                return try await self.metadata.proposer.erase(
                    key,
                    generation: generation,
                    deadline: self.metadata.settings.registerTimeout,
                    keepingRequestsAfter: old
                )
            }
        } ?? .postponed
    }
}
