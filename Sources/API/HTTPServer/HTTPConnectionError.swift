import NIOCore
import NIOHTTP1
package import StoreModel

/// Why a connection delivers no more input.
package enum HTTPConnectionError: Error, Hashable, Sendable {
    /// The client closed its side, or the connection broke.
    case closed
    /// The bytes are not an HTTP request.
    case malformed(String)
    /// The head is larger than ``HTTPLimits/headerBytes`` or has too many fields.
    case headerTooLarge
    /// The head has too much text beyond ASCII.
    case textTooLong(TextBudget.Exceeded)
    /// The head did not arrive within ``HTTPLimits/headerTimeout``.
    case headerTooSlow
    /// No request began within ``HTTPLimits/idleTimeout``.
    case idle
    /// The body arrived more slowly than ``HTTPLimits/bodyRate``.
    case bodyTooSlow
    /// The client did not read its response for ``HTTPLimits/idleTimeout``.
    case responseNotRead
    /// Graceful shutdown.
    case stopping

    init(_ error: any Error) {
        switch error {
        case HTTPParserError.headerOverflow, is ByteToMessageDecoderError.PayloadTooLargeError:
            self = .headerTooLarge
        case HTTPParserError.invalidEOFState: self = .closed
        case is HTTPParserError: self = .malformed("\(error)")
        case is ByteToMessageDecoderError: self = .malformed("bytes after an error")
        case let error as HTTPConnectionError: self = error
        default: self = .closed
        }
    }
}
