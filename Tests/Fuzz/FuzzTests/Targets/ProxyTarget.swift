import HTTPServer
import NIOCore
import NIOHTTP1
import Platform

/// What proxies send: no text of a client changes the address that a proxy has appended, and a PROXY header does not
/// depend on the bytes behind it.
enum ProxyTarget {
    static func check(_ bytes: [UInt8]) throws {
        let text = String(decoding: bytes, as: UTF8.self)
        let ranges = ["10.0.0.0/8"].compactMap(AddressRange.init)
        let entries: [(TrustedProxies.Header, String)] = [
            (.xForwardedFor, "192.0.2.7, 10.0.0.1"), (.forwarded, "for=192.0.2.7;host=\"a,b\", for=10.0.0.1"),
        ]
        for (header, appended) in entries {
            let proxies = TrustedProxies(ranges, header: header)
            _ = proxies.client(in: [header.rawValue: text])
            let client = proxies.client(in: [header.rawValue: "\(text), \(appended)"])
            try require(client?.text == "192.0.2.7", "the client has chosen its address")
        }

        var buffer = ByteBuffer(bytes: bytes)
        guard let header = try? ProxyHeader.read(from: &buffer) else { return }
        var alone = ByteBuffer(bytes: bytes.dropLast(buffer.readableBytes))
        try require(try ProxyHeader.read(from: &alone) == header, "the header differs")
        try require(alone.readableBytes == 0, "the header has another length")
    }
}
