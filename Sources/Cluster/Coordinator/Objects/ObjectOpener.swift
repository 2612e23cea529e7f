import Manifests
import MetadataClient
import ObjectStore
import StoreModel

/// Opens objects and parts for reading.
final class ObjectOpener: Sendable {
    let metadata: MetadataClient
    let manifests: ManifestStore
    let lifecycleDay: LifecycleDay

    init(manifests: ManifestStore, lifecycleDay: LifecycleDay) {
        self.metadata = manifests.metadata
        self.manifests = manifests
        self.lifecycleDay = lifecycleDay
    }

    func open(
        _ name: ObjectName,
        version: VersionName?
    ) async throws(ClusterError) -> any ObjectHandle {
        let (target, version) = try await self.manifests.archive.findVersion(name, version: version)
        return self.reader(of: version, at: target)
    }

    func reader(of version: consuming Version, at target: ObjectLocation) -> ObjectReader {
        ObjectReader(
            manifests: self.manifests,
            target: target,
            version: version,
            lifecycleDay: target.name.snapshot == nil ? self.lifecycleDay : nil
        )
    }
}
