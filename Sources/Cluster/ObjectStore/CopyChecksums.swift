package import StoreModel

/// The checksum that a copy must have, and the algorithms, which the gateway knows.
package struct CopyChecksums: Sendable {
    /// The checksum of a piece of content, and the length of that piece in bytes.
    package typealias Piece = (value: [UInt8], bytes: UInt64)

    /// The source is read if its stored checksums do not give one by this algorithm.
    ///
    /// The copy is by reference all the same.
    package var required: Checksum.Algorithm?
    /// Returns the checksum of consecutive pieces; nil if it does not follow from theirs.
    package var combine: @Sendable (Checksum.Algorithm, [Piece]) -> [UInt8]? = { _, _ in nil }
    /// Wraps bytes that pass through the coordinator.
    ///
    /// ``BodySource/checksumsAtEnd()`` of the result begins with the required checksum.
    package var observe: @Sendable (any BodySource) -> any BodySource = { $0 }

    package init() {}
}
