package import NIOCore
import Platform
import Runtime

/// A client's address, in the forms that logs, policies and limits need.
package final class ClientAddress: Sendable {
    /// A client that a trusted proxy has not named by an IP address.
    package static let unknown = ClientAddress(nil)

    /// The port is 0 if a proxy has named none.
    package let socket: SocketAddress?
    /// The address without its port; empty if it is unknown.
    package let host: String
    /// Address and port, for logs.
    package let text: String
    /// The client as ``ConnectionLimiter`` and other limits count it.
    package let limitKey: String

    init(_ socket: SocketAddress?) {
        // A listener for both versions of IP shows 192.0.2.7 as ::ffff:192.0.2.7.
        let mapped = socket?.ipAddress.flatMap { $0.hasPrefix("::ffff:") ? $0[...] : nil }
        let socket = mapped.flatMap { SocketAddress(numericHost: $0, port: UInt16(socket?.port ?? 0)) } ?? socket
        self.socket = socket
        self.host = socket?.ipAddress ?? ""
        self.limitKey = ConnectionLimiter.client(socket)
        guard let host = socket?.ipAddress, let port = socket?.port else {
            self.text = "unknown"
            return
        }
        self.text = port == 0 ? host : host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
    }
}

extension SocketAddress {
    /// Parses an IP address without brackets and zone; never resolves a name.
    init?(numericHost host: Substring, port: UInt16) {
        guard !host.utf8.contains(UInt8(ascii: "/")), let range = AddressRange(String(host)),
            let address = try? SocketAddress(packedIPAddress: ByteBuffer(bytes: range.bytes), port: Int(port))
        else { return nil }
        self = address
    }
}
