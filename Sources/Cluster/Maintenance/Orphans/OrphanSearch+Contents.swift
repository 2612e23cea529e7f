import Content
import Logging
import Manifests
import MetadataClient
import ObjectStore
import PeerProtocol
import Register
import Runtime
import StoreModel

/// Versions without a reference to their content.
///
/// There are none unless rows were damaged or Triolet has a bug. A missing reference is added again as long as the
/// manifest is live.
extension OrphanSearch {
    /// Checks the versions of the next objects of which the local node is the first replica.
    func searchContents(into summary: inout OrphanSummary) async {
        guard let page = await self.nextPage(of: .contents, self.state.contents) else {
            summary.postponed += 1
            return
        }
        let due = page.rows.map(\.key).filter { self.metadata.turn(of: $0) == 0 }
        let outcomes = await self.check(due, of: self.state.contents) { key in
            await self.logger.attempt("check versions of \(key)") {
                try await self.addMissingReferences(of: key)
            }
        }
        for (_, missing) in outcomes {
            if let missing { summary.missing += missing } else { summary.postponed += 1 }
        }
    }

    /// Checks the references of a key, and compacts it if no change has.
    ///
    /// - Returns: the number of references that were missing.
    private func addMissingReferences(of key: RegisterKey) async throws(ClusterError) -> Int {
        let record = try await self.record(of: key)
        var missing = 0
        for version in record.holders + (try await self.archivedSample(of: record, key)) {
            guard case .manifest(let manifest, _, let digest, let ceiling) = version.content,
                try await !self.isReferenced(manifest, by: .version(key, version.id)),
                // A version that was deleted meanwhile needs no reference.
                try await self.exists(version, at: key)
            else { continue }
            missing += 1
            self.logMissing(manifest, version: version, key: key)
            let reference = ManifestReference(
                manifest: manifest,
                owner: .version(key, version.id),
                digest: digest,
                ceiling: ceiling
            )
            _ = try await self.manifests.addReference(reference)
            if record.archive != nil, try await self.exists(version, at: key) {
                try await self.manifests.confirm(manifest, owners: [reference.owner])
            }
        }
        if record.archive != nil || record.versions.count > self.settings.compaction.versions {
            await self.compactor.compact(key, isThorough: true)
        }
        return missing
    }

    private func logMissing(_ manifest: ManifestID, version: Version, key: RegisterKey) {
        guard let suppressed = self.missingLimiter.admit() else { return }
        self.logger.warning(
            "an object had no reference to its content, which is added again: please report a bug",
            metadata: [
                "register": "\(key)",
                "version": "\(version.id)",
                "manifest": "\(manifest)",
                "suppressed": "\(suppressed)",
            ]
        )
    }

    private func record(of key: RegisterKey) async throws(ClusterError) -> ObjectRecord {
        let state = try await self.metadata.read(key)
        return try self.metadata.records.decoding(key) { try ObjectRecord(state.value) }
    }

    /// About one page of archived versions, another one in each pass.
    private func archivedSample(of record: ObjectRecord, _ key: RegisterKey) async throws(ClusterError) -> [Version] {
        guard let newest = record.archive?.highestArchived,
            let oldest = record.archive?.pages.last?.sequences.lowerBound
        else { return [] }
        let start = oldest + self.environment.random.next() % (newest - oldest + 1)
        return try await self.manifests.archive.withPages(of: key) {
            $0.versions(of: record, in: start..<newest + 1, .oldestFirst, limit: self.settings.compaction.versions)
        }
    }

    private func exists(_ version: Version, at key: RegisterKey) async throws(ClusterError) -> Bool {
        let record = try await self.record(of: key)
        if record.holders.contains(where: { $0.id == version.id }) { return true }
        return try await self.manifests.archive.withPages(of: key) {
            $0.version(.id(version.id), of: record) != nil
        }
    }

    private func isReferenced(_ manifest: ManifestID, by owner: ReferenceOwner) async throws(ClusterError) -> Bool {
        let state = try await self.metadata.read(.manifest(manifest))
        guard let body = state.body else { return false }
        let record = try self.metadata.records.decoding(.manifest(manifest)) {
            try ManifestRecord(decoding: body)
        }
        return record.state == .sealed && record.references.contains { $0.owner == owner }
    }
}
