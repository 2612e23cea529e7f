import Manifests
import MetadataClient
import ObjectStore
import StoreModel

/// Opens objects and parts for reading.
final class ObjectOpener: Sendable {
    let metadata: MetadataClient
    let manifests: ManifestStore
    let lifecycleDay: LifecycleDay
    private let upstream: any UpstreamSource

    init(manifests: ManifestStore, lifecycleDay: LifecycleDay, upstream: any UpstreamSource) {
        self.metadata = manifests.metadata
        self.manifests = manifests
        self.lifecycleDay = lifecycleDay
        self.upstream = upstream
    }

    func open(_ name: ObjectName, version: VersionName?) async throws(ClusterError) -> any ObjectHandle {
        let archive = self.manifests.archive
        if case .found(let target, let found) = try await archive.lookUp(name, version: version) {
            return self.reader(of: found, at: target)
        }
        if let object = try await self.upstream.open(name, version: version) { return object }
        let (target, arrived) = try await archive.findVersion(name, version: version)
        return self.reader(of: arrived, at: target)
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
