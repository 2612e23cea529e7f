import Glibc
import NIOCore
import NIOPosix
import Platform

/// Turns the errors of libraries into messages that operators understand.
package enum PlainError {
    package static func text(_ error: any Error) -> String {
        switch error {
        case let error as IOError:
            switch error.errnoCode {
            case EADDRINUSE: "another program listens there (find it with: ss -ltnp)"
            case EADDRNOTAVAIL: "this machine does not have that address"
            case EACCES: "permission denied (ports below 1024 need CAP_NET_BIND_SERVICE)"
            default: "\(SystemError(error.errnoCode))"
            }
        case is SocketAddressError, is SocketAddressError.UnknownHost: "the host name is unknown"
        default: "\(error)"
        }
    }
}
