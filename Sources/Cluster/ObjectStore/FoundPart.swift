package import Encryption
package import StoreModel

/// A part of an open or completed upload.
package struct FoundPart: Sendable {
    /// What the part belongs to.
    package enum Whole: Sendable {
        case upload(UploadSummary)
        /// The object that the upload was completed to; it need not be the current version.
        case object(ObjectSummary)
    }

    package enum Content: Sendable {
        case part(ReadablePart)
        /// The upload has no part with this number.
        case absent
        /// The parts are not known, because an empty object has no manifest that could list them.
        case unknown
    }

    package let whole: Whole
    package let content: Content

    package init(_ whole: Whole, _ content: Content) {
        self.whole = whole
        self.content = content
    }
}

/// A part, opened for reading.
package struct ReadablePart: Sendable {
    /// Without quotes.
    package let etag: String
    /// In bytes.
    package let size: UInt64
    /// For a part of an object, the time of the object.
    package let modified: HybridTime
    package let checksums: [Checksum]
    private let reader: @Sendable (Range<UInt64>, CustomerKey?) -> any BodyReader

    /// `reader` reads a range of the part, with the key of SSE-C if it has one.
    package init(
        etag: String,
        size: UInt64,
        modified: HybridTime,
        checksums: [Checksum],
        reader: @escaping @Sendable (Range<UInt64>, CustomerKey?) -> any BodyReader
    ) {
        self.etag = etag
        self.size = size
        self.modified = modified
        self.checksums = checksums
        self.reader = reader
    }

    /// Starts reading.
    ///
    /// - Precondition: the range lies within the part.
    package func read(_ range: Range<UInt64>, key: CustomerKey? = nil) -> any BodyReader {
        precondition(range.upperBound <= self.size, "The range lies within the part.")
        return self.reader(range, key)
    }
}
