import MetadataClient
package import ObjectStore
import Register
import Runtime
package import StoreModel

/// Chooses and references the lenders of a new manifest.
///
/// Source: docs/protocol/content.md, "Lenders".
extension ManifestStore {
    /// Generations of lenders that one count reads, at most.
    ///
    /// Only manifests that do not state their borrowed bytes need more than one: children, and those of older releases.
    private static let generationsMax = 32
    /// Lenders that get their references at the same time.
    private static let parallelLenders = 16

    /// Adds manifests to a lineage, with as many of their lenders as their kept bytes need.
    package func read(_ manifests: Set<ManifestID>, into lineage: inout Lineage) async throws(ClusterError) {
        for _ in 0..<Self.generationsMax {
            let unread = lineage.keptBytes(by: manifests).unread
            if unread.isEmpty { return }
            try await self.insert(unread, into: &lineage)
        }
    }

    private func insert(_ manifests: Set<ManifestID>, into lineage: inout Lineage) async throws(ClusterError) {
        let keys = manifests.sorted().map { RegisterKey.manifest($0) }
        let found = await self.metadata.inParallel(keys) { key in
            await outcome { () throws(ClusterError) in
                try await self.metadata.read(key).body
            }
        }
        // A cancelled task does not wait for all records. Without them it would seal a list that no other completion
        // can repeat.
        guard found.count == keys.count else { throw ClusterError(.cancelled) }
        for case (.manifest(let manifest), let outcome) in found {
            lineage.insert(try outcome.get().flatMap { try? ManifestRecord(decoding: $0) }, as: manifest)
        }
    }

    /// Gives a new manifest references that keep the chunks of `segments`, and as few other manifests as possible.
    ///
    /// - Parameters:
    ///   - segments: The runs that the manifest borrows; its own ones may be among them.
    ///   - sources: Manifests that keep all these chunks.
    ///   - referenced: Those of them that `borrower` references already.
    ///   - borrower: The new manifest. No version names it before this call has returned (rule R1).
    ///   - known: The manifests that have been read.
    /// - Returns: its lenders; nil if one is deleted. The caller releases references that are not among them, and all
    ///   of them after a failure; otherwise the orphan search does.
    /// - Throws: the error of a read or a change of a lender's register.
    package func borrow(
        _ segments: [SegmentRun],
        from sources: Set<ManifestID>,
        referenced: Set<ManifestID> = [],
        for borrower: ManifestID,
        known: Lineage
    ) async throws(ClusterError) -> Lenders? {
        var lineage = known
        var owners = Set(segments.map(\.manifest))
        #if INJECTED_BUGS
        if self.settings.injects(.ownerSkippedAsLender) { owners.subtract(sources) }
        #endif
        var chosen = lineage.lenders(keeping: owners, insteadOf: sources)
        // Each turn reads a further manifest, and the lineage bounds how many it skips.
        while !chosen.unread.isEmpty {
            try await self.insert(chosen.unread, into: &lineage)
            chosen = lineage.lenders(keeping: owners, insteadOf: sources)
        }
        try await self.read(chosen.lenders, into: &lineage)

        let added = try await self.environment.background.map(
            chosen.lenders.subtracting(referenced).sorted(),
            width: Self.parallelLenders
        ) { [lineage] lender in
            await outcome { () throws(ClusterError) in
                try await self.reference(lineage.content(of: lender), for: borrower)
            }
        }.values()
        guard !added.contains(nil) else { return nil }
        return Lenders(
            chosen.lenders.intersection(referenced).union(added.compactMap(\.self)),
            bytes: self.metadata.clusterFormat < .third ? nil : lineage.keptBytes(by: chosen.lenders).bytes
        )
    }

    /// - Returns: the manifest that has the reference: the lender, or a child if that is full; nil if it is deleted.
    private func reference(_ lender: SharedContent?, for borrower: ManifestID) async throws(ClusterError) -> ManifestID?
    {
        guard let lender else { return nil }
        let request = ReferenceRequest(borrower: borrower)
        #if INJECTED_BUGS
        if self.settings.injects(.lenderReferencedAfterCommit) { return self.referenceLater(lender, wanted: request) }
        if self.settings.injects(.fullLenderTakenForReferenced) {
            let reference = request.reference(to: lender, at: lender.manifest)
            _ = try await self.addReference(reference, within: self.settings.references)
            return lender.manifest
        }
        #endif
        return try await self.addReference(to: lender, for: request)?.manifest
    }
}
