package import Encryption
package import StoreModel

/// A request to add bytes to the end of an object.
package struct AppendRequest: Sendable {
    package let name: ObjectName
    /// The size that the object must have, in bytes; with 0 it may be absent, and is then created.
    package let offset: UInt64
    /// The length of the body, in bytes.
    package let bytes: UInt64
    /// A new object gets these; an empty object takes only the metadata, and only if there is any.
    package var attributes: ObjectAttributes
    package var condition = WriteCondition.none
    package var token: ClientToken?
    /// For an existing object it must be the encryption that the object has; under SSE-C it is required.
    package var encryption: EncryptionRequest?
    /// Returns the checksum of consecutive pieces; without one the result has no checksum.
    package var checksums = CopyChecksums()
    /// Judges the object that is extended, before its size is compared and again if it is edited before the commit.
    ///
    /// Its errors fail the append.
    package var objectCheck: @Sendable (ObjectSummary, BucketSettings) throws(ClusterError) -> Void = { _, _ in }

    package init(name: ObjectName, offset: UInt64, bytes: UInt64, attributes: ObjectAttributes) {
        self.name = name
        self.offset = offset
        self.bytes = bytes
        self.attributes = attributes
    }
}
