import S3Protocol

/// Continuation token of a list: the position of the next page, opaque to clients.
enum ContinuationToken {
    /// The first byte, which distinguishes later formats.
    private static let version: UInt8 = 1

    static func text(_ bytes: [UInt8]) -> String { Base64.text([Self.version] + bytes) }

    static func bytes(_ text: String) throws(S3Error) -> [UInt8] {
        guard let bytes = Base64.bytes(text), bytes.first == Self.version else {
            throw .invalidArgument("The continuation token provided is incorrect", "continuation-token", text)
        }
        return Array(bytes.dropFirst())
    }
}
