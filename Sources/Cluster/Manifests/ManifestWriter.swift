package import MetadataClient
package import StoreModel

/// A manifest that an operation writes for a new version.
package struct ManifestWriter: Sendable {
    package let manifest: ManifestID
    package let storageClass: StorageClass
    /// The reference of the new version.
    let reference: Reference
    package let target: ObjectLocation
}
