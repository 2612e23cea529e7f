import Manifests
import MetadataClient
import ObjectStore
import Register
import StoreModel

extension ManifestStore {
    /// Generations of manifests that borrow from one another, at most.
    ///
    /// An object that is copied in ranges and then deleted, again and again, gets chunks of its own after this many
    /// copies.
    private static let generationsMax = 32

    /// Content that each source keeps on disk: its own chunks, and those of all manifests that it borrows from,
    /// directly or not.
    ///
    /// Sealed manifests never change, so each completion of an upload gets the same result.
    ///
    /// - Returns: bytes; `UInt64.max` for a source with too many generations.
    func keptBytes(by sources: Set<ManifestID>) async throws(ClusterError) -> [ManifestID: UInt64] {
        var records: [ManifestID: ManifestRecord] = [:]
        var unread = sources
        for _ in 0..<Self.generationsMax where !unread.isEmpty {
            let keys = unread.sorted().map { RegisterKey.manifest($0) }
            let found = await self.metadata.inParallel(keys) { key in
                await outcome { () throws(ClusterError) in
                    try await self.metadata.read(key).body
                }
            }
            // A cancelled task does not wait for all records. Without them it would seal a list that no other
            // completion can repeat.
            guard found.count == keys.count else { throw ClusterError(.cancelled) }
            unread = []
            for (key, outcome) in found {
                // A manifest that is deleted or damaged keeps nothing.
                guard case .manifest(let manifest) = key, let body = try outcome.get(),
                    let record = try? ManifestRecord(decoding: body)
                else { continue }
                records[manifest] = record
                unread.formUnion(record.borrows)
            }
            unread.subtract(records.keys)
        }
        return Dictionary(
            uniqueKeysWithValues: sources.map {
                ($0, Self.keptBytes(by: $0, records: records, unread: unread))
            }
        )
    }

    private static func keptBytes(
        by source: ManifestID,
        records: [ManifestID: ManifestRecord],
        unread: Set<ManifestID>
    ) -> UInt64 {
        var bytes: UInt64 = 0
        var seen: Set<ManifestID> = [source]
        var next: [ManifestID] = [source]
        while let manifest = next.popLast() {
            if unread.contains(manifest) { return .max }
            guard let record = records[manifest] else { continue }
            let own = record.segments.filter { $0.manifest == manifest }.bytes ?? .max
            let (sum, isTooLarge) = bytes.addingReportingOverflow(own)
            if isTooLarge { return .max }
            bytes = sum
            next += record.borrows.filter { seen.insert($0).inserted }
        }
        return bytes
    }
}
