/// Order-preserving encoding of an object's key and an upload's id, in the keys of rows.
///
///     each byte of the key plus 1 | 0x00 | upload id
///
/// UTF-8 has no byte above 0xF4. Unlike escaping this keeps the length, and prefixes and delimiters match encoded keys
/// as they match plain ones.
package enum UploadRowName {
    /// The encoded form of a key, a prefix or a delimiter.
    package static func shifted(_ text: [UInt8]) -> [UInt8] { text.map { min($0, 0xFE) + 1 } }

    package static func name(_ key: [UInt8], _ upload: UploadID) -> [UInt8] {
        let name = Self.shifted(key) + [0] + upload.encoded
        assert(Self.parts(of: name).upload == upload, "Decoding reverses encoding.")
        return name
    }

    /// The encoded key with which a name begins.
    package static func key(of name: [UInt8]) -> [UInt8] { Array(name.prefix { $0 != 0 }) }

    /// Decodes a name, or a common prefix, which has no upload.
    package static func parts(of name: [UInt8]) -> (key: [UInt8], upload: UploadID?) {
        let key = Self.key(of: name)
        return (key.map { $0 - 1 }, try? UploadID(decoding: Array(name.dropFirst(key.count + 1))))
    }
}
