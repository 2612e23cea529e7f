package import NIOCore

/// The header of the PROXY protocol, versions 1 and 2: the first bytes of a proxy's connection.
///
/// Source: HAProxy, "The PROXY protocol, Versions 1 & 2", sections 2.1 and 2.2.
package enum ProxyHeader: Hashable, Sendable {
    /// The proxy's own connection, such as a health check.
    case local
    /// A client's connection; nil if it has no TCP address.
    case client(SocketAddress?)

    package struct Invalid: Error, Hashable {
        package let reason: String
    }

    private static let textSignature = Array("PROXY ".utf8)
    private static let binarySignature = Array("\r\n\r\n\0\r\nQUIT\n".utf8)
    /// Longest line of version 1, with its end.
    private static let lineBytesMax = 107

    /// Reads a header of at most 65,551 bytes.
    ///
    /// - Returns: nil, with nothing read, if more bytes are needed.
    package static func read(from bytes: inout ByteBuffer) throws(Invalid) -> ProxyHeader? {
        let view = bytes.readableBytesView
        if zip(view, Self.binarySignature).allSatisfy(==) { return try Self.readBinary(&bytes) }
        guard zip(view, Self.textSignature).allSatisfy(==) else {
            throw Invalid(reason: "no PROXY header")
        }
        guard let end = view.prefix(Self.lineBytesMax).firstIndex(of: 0x0A) else {
            if view.count < Self.lineBytesMax { return nil }
            throw Invalid(reason: "PROXY header without an end")
        }
        guard view[end - 1] == 0x0D, let header = ProxyHeader(line: String(decoding: view[..<(end - 1)], as: UTF8.self))
        else { throw Invalid(reason: "invalid PROXY header") }
        bytes.moveReaderIndex(forwardBy: end + 1 - view.startIndex)
        return header
    }

    /// Parses `PROXY TCP4 192.0.2.7 192.0.2.1 4711 7330`.
    private init?(line: String) {
        let words = line.split(separator: " ", omittingEmptySubsequences: false)
        if words.dropFirst().first == "UNKNOWN" {
            self = .client(nil)
            return
        }
        guard words.count == 6, words[1] == (words[2].contains(":") ? "TCP6" : "TCP4"), let port = UInt16(words[4]),
            UInt16(words[5]) != nil, let source = SocketAddress(numericHost: words[2], port: port),
            SocketAddress(numericHost: words[3], port: 0) != nil
        else { return nil }
        self = .client(source)
    }

    /// Reads version 2.
    ///
    ///     signature 12 bytes | version and command u8 | family and transport u8 | length u16
    ///     | source address | target address | source port u16 | target port u16 | extensions
    private static func readBinary(_ bytes: inout ByteBuffer) throws(Invalid) -> ProxyHeader? {
        var rest = bytes
        guard rest.readSlice(length: Self.binarySignature.count) != nil,
            let (command, family) = rest.readMultipleIntegers(as: (UInt8, UInt8).self)
        else { return nil }
        guard command == 0x20 || command == 0x21 else {
            throw Invalid(reason: "unknown version or command \(command) in the PROXY header")
        }
        guard var body = rest.readLengthPrefixedSlice(as: UInt16.self) else { return nil }
        bytes = rest
        if command == 0x20 { return .local }
        guard family == 0x11 || family == 0x21 else { return .client(nil) }
        let addressBytes = family == 0x11 ? 4 : 16
        guard let source = body.readSlice(length: addressBytes), body.readSlice(length: addressBytes) != nil,
            let (port, _) = body.readMultipleIntegers(as: (UInt16, UInt16).self),
            let address = try? SocketAddress(packedIPAddress: source, port: Int(port))
        else { throw Invalid(reason: "PROXY header too short for its addresses") }
        return .client(address)
    }
}
