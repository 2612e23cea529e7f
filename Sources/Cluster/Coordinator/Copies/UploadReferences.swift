import Manifests
import MetadataClient
import ObjectStore
import Runtime
import StoreModel
import Synchronization

/// References that open uploads have on the sources of their parts.
///
/// The references are cached, so that hundreds of part copies of one source change its manifest only once. An entry is
/// valid while the upload is open. That suffices, because a part that is stored after the upload has closed is removed
/// again.
final class UploadReferences: Sendable {
    private struct Key: Hashable, Sendable {
        /// The manifest of the upload's parts.
        let upload: ManifestID
        let source: ManifestID
    }

    private let manifests: ManifestStore
    /// For each upload and source, the referenced manifest: the source's, or a child of it.
    private let lenders = Mutex(BoundedCache<Key, ManifestID>(countMax: 4_096))

    init(manifests: ManifestStore) { self.manifests = manifests }

    /// References content until the upload is closed, and longer if its object needs it.
    ///
    /// The first part copy of a source adds the reference, those that follow find it.
    ///
    /// - Returns: the manifest that keeps the chunks: that of the source, or a child of it; nil if the source's content
    ///   has been deleted.
    func add(_ content: SharedContent, for upload: Upload) async throws(ClusterError) -> ManifestID? {
        let wanted = ReferenceRequest(borrower: upload.manifest)
        #if INJECTED_BUGS
        if self.manifests.metadata.settings.injects(.partRowBeforeReference) {
            return self.manifests.referenceLater(content, wanted: wanted)
        }
        #endif
        let key = Key(upload: upload.manifest, source: content.manifest)
        if let lender = self.lenders.withLock({ $0.value(for: key) }) { return lender }
        guard let reference = try await self.manifests.addReference(to: content, for: wanted) else { return nil }
        self.lenders.withLock { $0.insert(reference.manifest, for: key) }
        return reference.manifest
    }
}
