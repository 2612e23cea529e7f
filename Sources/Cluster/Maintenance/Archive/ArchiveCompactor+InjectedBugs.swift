#if INJECTED_BUGS
import Content
import Manifests
import MetadataClient
import Runtime
import StoreModel

extension ArchiveCompactor {
    /// Breaks rule V3: the null version looks like any other.
    func withBugs(_ record: ObjectRecord) -> ObjectRecord {
        guard self.settings.injects(.nullVersionArchived) else { return record }
        var record = record
        for index in record.versions.indices { record.versions[index].isNull = false }
        return record
    }

    /// Breaks rule V9.
    func releaseVersionsOfReplacedPages(_ plan: CompactionPlan, pages: [PageReference], of key: RegisterKey) async {
        guard self.settings.injects(.replacedPageReleasesVersions) else { return }
        for page in plan.base where !pages.contains(page) {
            let entries = try? await self.manifests.archive.withPages(of: key) {
                $0.entries(of: page)
            }
            guard case .versions(let versions)? = entries else { continue }
            for version in versions {
                guard case .manifest(let manifest, _, _, let ceiling) = version.content else { continue }
                _ = try? await self.manifests.release(
                    manifest,
                    .version(key, version.id),
                    fence: Ballot(highestOf: ceiling)
                )
            }
        }
    }
}
#endif
