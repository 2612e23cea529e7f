package import StoreModel

/// Describes content that is stored under a manifest, using the fields of a version that names it.
package struct SharedContent: Sendable {
    package let manifest: ManifestID
    package let storageClass: StorageClass
    /// Empty if the version has the digest only.
    package let segments: [SegmentRun]
    package let digest: UInt64

    package init(manifest: ManifestID, storageClass: StorageClass, segments: [SegmentRun], digest: UInt64) {
        self.manifest = manifest
        self.storageClass = storageClass
        self.segments = segments
        self.digest = digest
    }

    /// The content of a version; nil if that is inline.
    ///
    /// `segments` replace those of the version, which omits a long list.
    package init?(of version: Version, segments: [SegmentRun]? = nil) {
        guard case .manifest(let manifest, let listed, let digest, _) = version.content else { return nil }
        self.init(manifest: manifest, storageClass: version.storageClass, segments: segments ?? listed, digest: digest)
    }
}
