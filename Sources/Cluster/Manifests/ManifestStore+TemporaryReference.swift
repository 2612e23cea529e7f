import Content
package import MetadataClient
package import ObjectStore
import PeerProtocol
import Runtime
import StoreModel

/// A temporary reference: keeps content while it is copied.
///
/// Its owner is a version that will never exist.
package struct TemporaryReference: Sendable {
    let versionID: VersionID
    let reference: ManifestReference
    let key: RegisterKey
}

extension ManifestStore {
    /// Adds a temporary reference to content that is about to be copied, so that it stays when its version is deleted.
    ///
    /// The ceiling is a ballot of this node, so orphan searches can tell which node to ask whether the copy is still in
    /// flight.
    ///
    /// - Returns: nil if the content is gone; otherwise the caller releases it: ``release(_:)``.
    package func protect(
        _ content: SharedContent,
        for target: ObjectLocation
    ) async throws(ClusterError) -> TemporaryReference? {
        let versionID = self.metadata.newVersion()
        self.begin([.version(versionID)])
        let request = ReferenceRequest(
            key: target.key,
            versionID: versionID,
            ceiling: self.metadata.ballots.ballot(above: .zero, for: target.key),
            generation: target.bucket.generation
        )
        do throws(ClusterError) {
            if let reference = try await self.addReference(to: content, for: request) {
                return TemporaryReference(versionID: versionID, reference: reference, key: target.key)
            }
        } catch {
            self.end([.version(versionID)])
            throw error
        }
        self.end([.version(versionID)])
        return nil
    }

    /// Releases a temporary reference, in the background.
    package func release(_ temporary: TemporaryReference) {
        self.end([.version(temporary.versionID)])
        let reference = temporary.reference
        self.environment.background.run {
            // No version will ever have this id, so any ballot above the ceiling is a valid fence.
            let fence = self.metadata.ballots.ballot(above: reference.ceiling, for: temporary.key)
            await self.bestEffort("release temporary reference", manifest: reference.manifest) {
                () throws(ClusterError) in
                try await self.release(reference.manifest, reference.owner, fence: fence)
            }
        }
    }
}
