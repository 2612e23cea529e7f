import NIOCore
import NIOPosix
import Platform

/// Gives one attempt to connect the addresses of its peer; an IP address needs no look-up.
struct PeerResolver: Resolver, Sendable {
    private let addresses: EventLoopFuture<[SocketAddress]>

    init(_ peer: PeerAddress, names: HostNames, on loop: any EventLoop) {
        if let address = try? SocketAddress(ipAddress: peer.host, port: peer.port) {
            self.addresses = loop.makeSucceededFuture([address])
        } else {
            self.addresses = names.addresses(of: peer.host, on: loop).map { addresses in
                addresses.compactMap { try? SocketAddress(ipAddress: $0, port: peer.port) }
            }
        }
    }

    func initiateAQuery(host _: String, port _: Int) -> EventLoopFuture<[SocketAddress]> {
        self.addresses.map { $0.filter { $0.protocol == .inet } }
    }

    func initiateAAAAQuery(host _: String, port _: Int) -> EventLoopFuture<[SocketAddress]> {
        self.addresses.map { $0.filter { $0.protocol == .inet6 } }
    }

    /// The look-up goes on, so that the next attempt has its result.
    func cancelQueries() {}
}
