package import Encryption
package import NIOCore
package import StoreModel

/// The bytes of a request body, in order.
///
/// The source verifies the body's length and hashes: if they are wrong, ``next()`` throws in place of returning nil,
/// and nothing is committed. One reader, one call at a time.
package protocol BodySource: Sendable {
    /// The id of the user whose client sends the bytes; nil if they come from the cluster.
    var sender: String? { get }
    /// The next bytes, never empty; nil at the end.
    ///
    /// The client is read no faster than this is called.
    func next() async throws -> ByteBuffer?
    /// Checksums that the client sent after the body, verified with its end.
    func checksumsAtEnd() async -> [Checksum]
    /// Whether the client has disconnected.
    func isAbandoned() async -> Bool
}

extension BodySource {
    package var sender: String? { nil }
    package func checksumsAtEnd() async -> [Checksum] { [] }
    package func isAbandoned() async -> Bool { false }
}

/// A version of an object, opened for reading.
package protocol ObjectHandle: Sendable {
    var summary: ObjectSummary { get }
    /// Starts reading.
    ///
    /// `range` lies within the object; an empty range gives no bytes. `key` is that of SSE-C.
    func read(_ range: Range<UInt64>, key: CustomerKey?) -> any BodyReader
    /// The parts that it was uploaded in; nil if it was not, or if they are not known.
    ///
    /// - Throws: as ``BodyReader/next()``.
    func parts() async throws(ClusterError) -> PartList?
    /// Ascending offsets between which it has so few pieces that a part copy can share them; none by default.
    func partCuts() async throws(ClusterError) -> [UInt64]
}

extension ObjectHandle {
    package func partCuts() async throws(ClusterError) -> [UInt64] { [] }

    /// Starts reading an object that needs no key of a customer.
    package func read(_ range: Range<UInt64>) -> any BodyReader { self.read(range, key: nil) }
}

/// The bytes of an object, verified before they are returned.
package protocol BodyReader: Sendable {
    /// The next bytes, never empty, at most ``Limit/chunkBytes``; nil at the end.
    ///
    /// - Throws: `dataUnavailable` if no intact copy can be read, and `versionGone` if the version was deleted or
    ///   overwritten meanwhile and its content is deleted.
    func next() async throws(ClusterError) -> ByteBuffer?
}
