package import StoreModel

/// Some sealed manifests, and the lenders from which they borrow; pure.
///
/// Problem: an object that is made of itself again and again would keep each earlier manifest, as each one borrows from
/// the one before. Idea: a new manifest skips a lender whose own chunks it does not list, and references that one's
/// lenders instead (path compression). Invariant: the owner of each listed chunk stays reachable through lenders.
///
/// Sealed manifests never change, so all nodes get the same results. Source: docs/protocol/content.md, "Lenders".
package struct Lineage: Sendable {
    private struct Entry {
        let content: SharedContent
        let ownBytes: UInt64
        let borrows: [ManifestID]
        let borrowedBytes: UInt64?
    }

    /// A manifest with more lenders is not skipped.
    private static let skippedLendersMax = 16
    /// The reads and references that skipping may add to one request.
    private static let skipCostMax = 256

    /// The value is nil for a manifest that is deleted or damaged.
    private var entries: [ManifestID: Entry?] = [:]

    package init() {}

    package mutating func insert(_ record: ManifestRecord?, as manifest: ManifestID) {
        guard let record, record.state == .sealed else {
            self.entries.updateValue(nil, forKey: manifest)
            return
        }
        let content = SharedContent(
            manifest: manifest,
            storageClass: record.storageClass,
            segments: [],
            digest: record.list.digest
        )
        self.entries[manifest] = Entry(
            content: content,
            ownBytes: record.ownRuns(of: manifest).bytes ?? .max,
            borrows: record.borrows,
            borrowedBytes: record.borrowedBytes
        )
    }

    package func contains(_ manifest: ManifestID) -> Bool { self.entries[manifest] != nil }

    /// What a reference to a manifest needs; nil unless it was read, and is sealed.
    func content(of manifest: ManifestID) -> SharedContent? { self.entries[manifest]??.content }

    /// The bytes of content that references to these manifests keep on disk.
    ///
    /// A lender counts twice if two of them state its bytes.
    ///
    /// - Returns: the bytes, and the manifests that have to be read first; the bytes are then `UInt64.max`.
    package func keptBytes(by manifests: Set<ManifestID>) -> (bytes: UInt64, unread: Set<ManifestID>) {
        var sizes: [UInt64] = []
        var unread: Set<ManifestID> = []
        var seen = manifests
        var next = Array(manifests)
        while let manifest = next.popLast() {
            if !self.contains(manifest) { unread.insert(manifest) }
            guard case let entry?? = self.entries[manifest] else { continue }
            sizes += [entry.ownBytes, entry.borrowedBytes ?? 0]
            if entry.borrowedBytes == nil { next += entry.borrows.filter { seen.insert($0).inserted } }
        }
        return (unread.isEmpty ? sizes.reduce(0) { $0 + min($1, .max - $0) } : .max, unread)
    }

    /// The lenders of a new manifest that lists chunks of `owners`, all of which `sources` keep.
    ///
    /// - Returns: the lenders, which keep all these chunks, too. They are final once `unread` is empty.
    package func lenders(
        keeping owners: Set<ManifestID>,
        insteadOf sources: Set<ManifestID>
    ) -> (lenders: Set<ManifestID>, unread: Set<ManifestID>) {
        var lenders: Set<ManifestID> = []
        var seen = sources
        var next = sources.sorted()[...]
        var cost = 0
        while let manifest = next.popFirst() {
            guard !owners.contains(manifest), case let entry?? = self.entries[manifest],
                entry.borrows.count <= Self.skippedLendersMax, cost + entry.borrows.count <= Self.skipCostMax,
                seen.count + entry.borrows.count <= Limit.borrows
            else {
                lenders.insert(manifest)
                continue
            }
            cost += entry.borrows.count
            next += entry.borrows.filter { seen.insert($0).inserted }
        }
        return (lenders, lenders.filter { !self.contains($0) })
    }
}
