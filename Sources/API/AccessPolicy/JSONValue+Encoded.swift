import FoundationEssentials
import S3Protocol

extension JSONValue {
    /// The text without whitespace; nil if a name is repeated.
    package var encoded: [UInt8]? {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return try? Array(encoder.encode(self))
    }
}
