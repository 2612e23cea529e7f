package import StoreModel

/// A request to reference content: for a new version, or for a manifest that borrows.
package struct ReferenceRequest: Sendable {
    package let reference: Reference
    /// Where a child manifest is created if the existing ones are full.
    let partition: PartitionID
    /// The generation of the version's bucket; 0 for a manifest.
    package let generation: UInt64

    package var ceiling: Ballot { self.reference.ceiling }

    /// Requests a reference for a version in the register `key`.
    package init(key: RegisterKey, versionID: VersionID, ceiling: Ballot, generation: UInt64) {
        self.reference = Reference(owner: .version(key, versionID), ceiling: ceiling)
        self.partition = key.partition
        self.generation = generation
    }

    /// Requests a reference for a manifest that borrows: that of an upload's parts, or of an append.
    package init(borrower manifest: ManifestID) {
        self.reference = Reference(owner: .manifest(manifest), ceiling: Reference.uploadCeiling)
        self.partition = manifest.partition
        self.generation = 0
    }

    /// The reference to this content at `manifest`: its own manifest, or a child of that.
    func reference(to content: SharedContent, at manifest: ManifestID) -> ManifestReference {
        ManifestReference(
            manifest: manifest,
            owner: self.reference.owner,
            digest: content.digest,
            ceiling: self.ceiling
        )
    }
}
