package import MetadataClient
package import PeerProtocol
package import StoreModel

/// A manifest that an operation writes for a new version.
package struct ManifestWriter: Sendable {
    package let manifest: ManifestID
    package let storageClass: StorageClass
    /// The reference of the new version.
    let reference: Reference
    package let target: ObjectLocation
    /// The new version.
    package let versionID: VersionID

    /// The ids under which orphan searches ask whether the operation is still in flight.
    package var inFlightOperations: [InFlightOperation] {
        [.version(self.versionID), .manifest(self.manifest)]
    }
}
