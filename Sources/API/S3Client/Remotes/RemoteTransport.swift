package import NIOCore
package import ObjectStore
package import OutgoingHTTP
package import Runtime
package import S3Protocol
package import StoreModel

/// A request to another store.
package struct RemoteRequest: Sendable {
    package enum Method: String, Sendable {
        case get = "GET"
        case head = "HEAD"
        case put = "PUT"
        case post = "POST"
        case delete = "DELETE"
    }

    package enum Body: Sendable {
        case document([UInt8])
        /// A streamed body.
        ///
        /// The reader returns exactly `bytes` bytes, or throws.
        case content(any BodyReader, bytes: UInt64)
    }

    package let method: Method
    package let target: RequestTarget
    package let headers: [HeaderField]
    package let body: Body?
}

/// The response of another store, before its body is read.
///
/// Releasing this value ends the download of the body.
package struct RemoteResponse: Sendable {
    package let status: Int
    package let headers: [HeaderField]
    /// Returns the next bytes of the body, and nil at the end.
    ///
    /// Calls must not overlap.
    package let next: @Sendable () async throws -> ByteBuffer?

    package init(status: Int, headers: [HeaderField], next: @escaping @Sendable () async throws -> ByteBuffer?) {
        self.status = status
        self.headers = headers
        self.next = next
    }

    package var isTransientError: Bool {
        self.status >= 500 && self.status != 501 || [408, 429].contains(self.status)
    }
}

/// Sends requests to one server, follows no redirect, and bounds the time of each wait.
package protocol RemoteTransport: Sendable {
    func send(_ request: RemoteRequest) async throws -> RemoteResponse
}

/// Reaches other stores over S3.
package struct S3Connector: RemoteConnector {
    /// A function that returns a transport for sending requests to the server at a URL.
    ///
    /// `caCertificates` has the CA certificates to trust, as PEM; if it is empty, those of the system are trusted.
    package typealias Dial = @Sendable (ServerURL, _ caCertificates: String) throws -> any RemoteTransport

    private let time: any TimeSource
    private let dial: Dial

    package init(time: any TimeSource, dial: @escaping Dial) {
        self.time = time
        self.dial = dial
    }

    /// Creates a client for a remote store, without sending a request.
    package func client(
        of remote: RemoteRecord,
        importingInto target: ImportTarget? = nil
    ) throws(RemoteError) -> RemoteClient {
        guard let url = ServerURL(remote.url, allowsPlain: true),
            let transport = try? self.dial(url, remote.caCertificates)
        else {
            throw RemoteError(.sourceInvalid, "the remote's URL or certificates are not valid")
        }
        return RemoteClient(remote, at: url, transport: transport, time: self.time, target: target)
    }

    package func store(
        _ bucket: String,
        at remote: RemoteRecord,
        for target: ImportTarget
    ) throws(RemoteError) -> any RemoteStore {
        RemoteBucket(bucket, client: try self.client(of: remote, importingInto: target))
    }
}
