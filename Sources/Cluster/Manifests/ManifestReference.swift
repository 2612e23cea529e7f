package import MetadataClient
package import StoreModel

/// A reference that an operation has on a manifest: its owner, and the content that it names.
package struct ManifestReference: Sendable {
    package let manifest: ManifestID
    package let owner: ReferenceOwner
    /// Digest of the manifest's segments.
    package let digest: UInt64
    /// The ceiling that the reference was added with.
    package let ceiling: Ballot

    package init(manifest: ManifestID, owner: ReferenceOwner, digest: UInt64, ceiling: Ballot) {
        self.manifest = manifest
        self.owner = owner
        self.digest = digest
        self.ceiling = ceiling
    }

    /// The reference of a version at a register to its content; nil if that is inline.
    package init?(of version: Version, at key: RegisterKey, ceiling: Ballot) {
        guard case .manifest(let manifest, _, let digest, _) = version.content else { return nil }
        self.init(manifest: manifest, owner: .version(key, version.id), digest: digest, ceiling: ceiling)
    }

    /// The reference of an upload to the manifest of its parts.
    package init(_ upload: Upload, of target: ObjectLocation) {
        self.init(
            manifest: upload.manifest,
            owner: .upload(target.upload(upload.id).key, upload.id),
            digest: ManifestRecord.digest(of: []),
            ceiling: upload.ceiling
        )
    }

    /// The reference of the version that a writer's manifest is written for.
    init(_ writer: ManifestWriter, to segments: [SegmentRun]) {
        self.init(
            manifest: writer.manifest,
            owner: writer.reference.owner,
            digest: ManifestRecord.digest(of: segments),
            ceiling: writer.reference.ceiling
        )
    }

    /// The content of a version with this reference.
    ///
    /// If there are many segments, the version stores only their digest (``VersionContent``).
    package func content(_ segments: [SegmentRun]) -> VersionContent {
        .manifest(
            self.manifest,
            segments: segments.count > Limit.inlineRuns ? [] : segments,
            digest: self.digest,
            ceiling: self.ceiling
        )
    }
}
