import NIOCore
package import ObjectStore
import OutgoingHTTP
package import Runtime
import S3Protocol
package import StoreModel
import Synchronization

/// Reaches other stores over S3, with a pool of connections.
package final class S3Connector: RemoteConnector {
    /// The longest wait for the head of a response, and for the next byte of its body.
    private static let timeout = TimeAmount.seconds(60)

    private let time: any TimeSource
    private let traits = Mutex(BoundedCache<String, StoreTraits>(countMax: 10_000))
    private let userAgent: String

    package init(time: any TimeSource, userAgent: String) {
        self.time = time
        self.userAgent = userAgent
    }

    /// Creates a client for a remote store, without sending a request.
    package func client(
        of remote: RemoteRecord,
        importingInto target: ImportTarget? = nil
    ) throws(RemoteError) -> S3Client {
        guard let url = ServerURL(remote.url, allowsPlain: true),
            let http = try? HTTPEndpoint(
                pooledTo: url,
                caCertificates: remote.caCertificates,
                idleTimeout: Self.timeout
            )
        else {
            throw RemoteError(.sourceInvalid, "the remote's URL or certificates are not valid")
        }
        let secret = SecretKey(remote.secret.revealed)
        let signer = RequestSigner(accessKey: remote.accessKey, secret: secret, region: remote.region)
        var client = S3Client(http, signer: signer, userAgent: self.userAgent, time: self.time)
        client.headers = target.map { [HeaderField(ImportTarget.header, "\($0)")] } ?? []
        client.demandsProgress = true
        return client
    }

    /// What this node has learned about a bucket of a remote store.
    package func traits(of bucket: String, at remote: RemoteRecord) -> StoreTraits {
        self.traits.withLock { all in
            let key = "\(remote.url)/\(bucket)"
            let traits = all.value(for: key) ?? StoreTraits(time: self.time)
            all.insert(traits, for: key)
            return traits
        }
    }

    package func store(
        _ bucket: String,
        at remote: RemoteRecord,
        for target: ImportTarget
    ) throws(RemoteError) -> any RemoteStore {
        RemoteBucket(bucket, client: try self.client(of: remote, importingInto: target))
    }
}
