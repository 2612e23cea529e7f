package import StoreModel

/// Checksum type of an object: of its content, or of its parts' checksums.
package enum ChecksumType: String, Hashable, Sendable {
    /// The checksum of the parts' checksums, written with a dash and their number.
    case composite = "COMPOSITE"
    /// The checksum of the content, as if it had been uploaded at once.
    case fullObject = "FULL_OBJECT"

    package static let header = "x-amz-checksum-type"

    /// Parses the header; nil if it is absent.
    package init?(_ headers: [HeaderField]) throws(S3Error) {
        guard let text = headers.first(Self.header) else { return nil }
        guard let type = Self(rawValue: text.uppercased()) else {
            throw S3Error(.invalidRequest, "Value for \(Self.header) header is invalid.")
        }
        self = type
    }
}

extension Checksum {
    package var type: ChecksumType { self.parts > 0 ? .composite : .fullObject }

    /// The text in headers and elements: Base64, and for a composite checksum a dash and the number of parts.
    package var text: String {
        Base64.text(self.value) + (self.parts > 0 ? "-\(self.parts)" : "")
    }
}
