import FoundationEssentials
import S3Protocol

extension JSONValue {
    /// The value as JSON text without whitespace; nil if an object has two members of the same name.
    package var encoded: [UInt8]? {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return try? Array(encoder.encode(self))
    }
}
