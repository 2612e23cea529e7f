import StoreModel

/// Encoded words, in which S3 takes and returns user metadata beyond printable ASCII.
///
/// Source: RFC 2047; S3 User Guide, "User-defined object metadata".
package enum EncodedWord {
    /// The text as a header's value: itself if it is printable ASCII that is read back alike, otherwise one word.
    package static func encode(_ text: String) -> String {
        if text.utf8.allSatisfy({ (0x20..<0x7F).contains($0) || $0 == 9 }) {
            // HTTP drops the white space around a value.
            let isPadded = min(text.utf8.first ?? .max, text.utf8.last ?? .max) <= 0x20
            return isPadded || Self.decode(text) != text ? Self.base64(text) : text
        }
        let isBinary = text.unicodeScalars.contains {
            $0 == "\u{FFFD}" || [.control, .format, .privateUse, .unassigned].contains($0.properties.generalCategory)
        }
        guard !isBinary else { return Self.base64(text) }
        let quoted = text.utf8.map { byte in
            switch byte {
            case 0x20: "_"
            case 0x3D, 0x3F, 0x5F, 0x7F...: "=" + Hexadecimal.text([byte]).uppercased()
            default: String(UnicodeScalar(byte))
            }
        }
        return "=?UTF-8?Q?\(quoted.joined())?="
    }

    /// One word for the text, whatever that is.
    package static func base64(_ text: String) -> String {
        "=?UTF-8?B?\(Base64.text(Array(text.utf8)))?="
    }

    /// The text of a header's value; words that cannot be decoded stay as they are.
    ///
    /// So do those with control characters, which a node of release 0.2.0 would put into a header.
    package static func decode(_ value: String) -> String {
        guard value.utf8.contains(0x3F) else { return value }
        var text = ""
        var followsWord = false
        for (index, token) in value.utf8.split(separator: 0x20, omittingEmptySubsequences: false).enumerated() {
            let word = Self.text(ofWord: Array(token))
            // A space between two words is no part of the text.
            if index > 0, word == nil || !followsWord { text += " " }
            text += word ?? String(decoding: token, as: UTF8.self)
            followsWord = word != nil
        }
        return text
    }

    /// Decodes `=?charset?encoding?data?=`; nil for anything else.
    private static func text(ofWord word: [UInt8]) -> String? {
        // A word is ASCII, except for the data of some clients, which is handled as bytes.
        let parts = word.split(separator: 0x3F, maxSplits: 5, omittingEmptySubsequences: false).map {
            String(decoding: $0, as: UTF8.self)
        }
        guard parts.count == 5, [0, 1, 2, 4].allSatisfy({ parts[$0].isASCII }), parts[0] == "=", parts[4] == "=" else {
            return nil
        }
        let bytes: [UInt8]? =
            switch parts[2].uppercased() {
            case "B": Base64.bytes(parts[3])
            case "Q": PercentEncoding.decode(parts[3].utf8.flatMap(Self.percentEncoded))
            default: nil
            }
        guard let bytes, !bytes.contains(where: { $0 < 0x20 && $0 != 9 || $0 == 0x7F }) else { return nil }
        switch parts[1].uppercased() {
        case "UTF-8", "US-ASCII": return String(validating: bytes, as: UTF8.self)
        case "ISO-8859-1":
            return String(String.UnicodeScalarView(bytes.map(Unicode.Scalar.init)))
        default: return nil
        }
    }

    /// Translates a byte of the Q encoding, which differs from that of URLs in three characters.
    private static func percentEncoded(_ byte: UInt8) -> [UInt8] {
        switch byte {
        case UInt8(ascii: "="): [UInt8(ascii: "%")]
        case UInt8(ascii: "%"): Array("%25".utf8)
        case UInt8(ascii: "_"): [0x20]
        default: [byte]
        }
    }
}
