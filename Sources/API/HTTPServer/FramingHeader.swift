/// A header that decides where a message ends, or what follows it on its connection.
enum FramingHeader {
    case connection
    case contentLength
    case expect
    case transferEncoding
    case upgrade

    /// `name` in any case; nil for all other headers.
    init?(_ name: String) {
        switch name.utf8.count {
        case 10 where Self.matches(name, "connection"): self = .connection
        case 14 where Self.matches(name, "content-length"): self = .contentLength
        case 6 where Self.matches(name, "expect"): self = .expect
        case 17 where Self.matches(name, "transfer-encoding"): self = .transferEncoding
        case 7 where Self.matches(name, "upgrade"): self = .upgrade
        default: return nil
        }
    }

    private static func matches(_ name: String, _ lowerCase: StaticString) -> Bool {
        let isEqual = unsafe name.utf8.withContiguousStorageIfAvailable { name in
            name.count == lowerCase.utf8CodeUnitCount
                && (0..<name.count).allSatisfy { index in
                    let (byte, wanted) = unsafe (name[index], lowerCase.utf8Start[index])
                    return ((0x41...0x5A).contains(byte) ? byte + 0x20 : byte) == wanted
                }
        }
        return isEqual ?? (name.lowercased() == lowerCase.description)
    }
}
