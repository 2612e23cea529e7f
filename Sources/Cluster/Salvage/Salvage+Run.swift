import MetadataStore
package import ObjectStore
package import Runtime
import StoreModel

/// Where salvaged keys are written.
package protocol SalvageTarget: Sendable {
    /// Writes the versions of one key, oldest first; called for several keys at the same time.
    ///
    /// - Returns: the versions that were not written.
    /// - Throws: if the target fails, which ends the salvage.
    func store(_ key: SalvagedKey, from salvage: Salvage) async throws -> [SalvageLoss]

    /// Whether it takes content under SSE-C as it is stored; false by default.
    var keepsCustomerKeys: Bool { get }
}

extension SalvageTarget {
    package var keepsCustomerKeys: Bool { false }
}

/// Writes nothing, so that a run into it only finds out what is missing.
package struct DryRun: SalvageTarget {
    package let keepsCustomerKeys = true

    package init() {}

    package func store(_ key: SalvagedKey, from salvage: Salvage) async -> [SalvageLoss] { [] }
}

/// What a salvage has read so far.
package struct SalvageSummary: Hashable, Sendable {
    package var keys = 0
    /// Versions and delete markers whose chunks were found, and their bytes.
    package var versions = 0
    package var bytes: UInt64 = 0
    package var losses = 0
    /// Directories with damaged rows: keys and settings may be missing, or in an older state.
    package var damaged: [String] = []
    /// Whether settings are ``Salvage/undecodable``, or access keys stay encrypted.
    package var lacksSettings = false
    /// The partitions of which no directory has a replica; their keys are missing, and no loss names them.
    package var lostPartitions = 0
    /// The partitions with too few replicas among the directories; keys may be missing, and no loss names them.
    package var partialPartitions = 0
    /// The keys since the last report whose late deletion was ignored.
    package var returned: [ObjectName] = []
}

extension Salvage {
    /// Keys that are written at the same time.
    private static let parallelKeys = 32

    /// Writes all keys to a target; `report` gets the totals and the new losses after each few keys.
    @discardableResult
    package func run(
        into target: any SalvageTarget,
        background: any Background,
        report: (SalvageSummary, [SalvageLoss]) -> Void = { _, _ in }
    ) async throws -> SalvageSummary {
        var rows = MergedRegisters(self.sources, from: RegisterKey.objectRows.start, to: RegisterKey.objectRows.end)
        var summary = SalvageSummary()
        summary.lacksSettings = !self.undecodable.isEmpty || self.encryptedAccessKeys + self.encryptedServers > 0
        summary.lostPartitions = self.coverage.lost
        summary.partialPartitions = self.coverage.partial + (self.coverage.hasSettings ? 0 : 1)
        var isAtEnd = false
        while !isAtEnd {
            var keys: [SalvagedKey] = []
            while keys.count < Self.parallelKeys, !isAtEnd {
                let next = await rows.next()
                isAtEnd = next == nil
                guard case (.object(let bucket, let name), let found)? = next, self.incompleteForks[bucket] == nil
                else { continue }
                var key = await self.key(name, of: bucket, rows: found)
                self.dropUndecryptable(of: &key, keepsCustomerKeys: target.keepsCustomerKeys)
                if !key.versions.isEmpty || !key.losses.isEmpty { keys.append(key) }
            }
            let results = await background.map(keys, width: Self.parallelKeys) {
                key -> Result<[SalvageLoss], any Error> in
                do {
                    return .success(key.versions.isEmpty ? [] : try await target.store(key, from: self))
                } catch { return .failure(error) }
            }
            var losses: [SalvageLoss] = []
            for (key, result) in zip(keys, results) {
                guard let result else { throw CancellationError() }
                losses += key.losses + (try result.get())
                summary.keys += key.versions.isEmpty ? 0 : 1
                summary.versions += key.versions.count
                summary.bytes += key.versions.reduce(0) { $0 + $1.version.size }
            }
            summary.losses += losses.count
            summary.damaged = self.sources.filter { $0.rows?.hasSkippedRows == true }.map(\.name)
            summary.returned = keys.filter(\.hasReturned).map(\.name)
            report(summary, losses)
            summary.returned = []
        }
        return summary
    }
}
