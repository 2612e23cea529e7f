package import HTTPServer
import S3Protocol
import StoreModel

/// Settings of the gateway.
package struct S3Settings: Sendable {
    /// The region that `GetBucketLocation` returns.
    package var region = defaultRegion
    /// Whether signatures and new buckets may name other regions.
    package var acceptsAnyRegion = true
    /// Domains of virtual-hosted-style requests (`photos.s3.example.com`), in lower case.
    package var domains = ["localhost", "s3.localhost"]
    /// Largest source of a CopyObject, in bytes.
    package var copyBytesMax = Limit.objectBytes
    /// Whether the cluster encrypts objects that neither request nor bucket asks it for.
    package var encryptsAll = false
    /// Whether keys of SSE-C are accepted on connections without TLS.
    package var acceptsCustomerKeysWithoutTLS = false
    /// Whether a retry gets the answer of its first try; otherwise every request is executed.
    package var recognizesRetries = true
    /// Whether AWS Signature Version 2 is accepted beside version 4.
    package var acceptsSignatureV2 = false
    /// Whether the ACL of a write is ignored, as by MinIO, unless the bucket's owner has enabled ACLs.
    package var ignoresACLs = false
    /// Whether clients reach this node itself by TLS.
    package var hasTLS = false
    /// Origins, with `*` and `?`, that may use the buckets without CORS rules.
    package var corsOrigins: [String] = []
    /// The `Server` header.
    package var serverName = "Triolet"
    /// Delay after which the response to a copy or completion begins (``KeepAliveResponse``).
    ///
    /// Longer than it takes to detect a missing majority, which has a status of its own, and shorter than the 3 s that
    /// the C++ SDK of AWS waits for the first byte.
    package var keepAliveDelay: Duration = .milliseconds(2_500)
    /// Interval of the whitespace in such a response; at most 5 s.
    package var keepAliveInterval: Duration = .seconds(5)
    package var limits = HTTPLimits()
    /// None by default: then no header changes the address of a client.
    package var proxies = TrustedProxies()
    /// Maximum number of requests in progress; further ones are refused with 503 SlowDown.
    ///
    /// Fewer than connections, so that some are left to send that response. An incoming body uses up to 4 MiB of
    /// memory, an outgoing one up to 3 MiB. Users share the requests by ``RequestSlots``.
    package var requestsMax = 512

    package init() {}
}
