package import StoreModel

/// The accept that creates a manifest, piggybacked on the writes of its only chunk.
///
/// Source: docs/protocol/content.md, "One message for chunk and manifest".
package struct ManifestCreation: Sendable {
    package let value: RegisterValue
    /// The epoch of the layout under which replicas may accept the value.
    package let epoch: UInt64

    package init(_ value: RegisterValue, under epoch: UInt64) {
        self.value = value
        self.epoch = epoch
    }
}

/// The state of a body's manifest at the time when the body's segments are known.
package enum ManifestProgress: Sendable {
    case absent
    /// It was created without segments.
    case open
    /// Its creation was sent with the chunk.
    case proposed(ManifestCreation, ChunkReplicas.Stored)
}
