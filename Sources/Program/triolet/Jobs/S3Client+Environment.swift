import Configuration
import Foundation
import NIOCore
import NIOSSL
import S3Client

extension S3Client {
    /// A client with the key and the endpoint in the variables of AWS's tools.
    ///
    /// `endpoint` takes precedence over `AWS_ENDPOINT_URL_S3` and `AWS_ENDPOINT_URL`. With HTTPS
    /// the certificates of `AWS_CA_BUNDLE` are trusted, or else those of the system.
    init(endpoint: String?, environment: [String: String] = ProcessInfo.processInfo.environment)
        throws(Failure)
    {
        func variable(_ names: String...) -> String? {
            names.compactMap { environment[$0] }.first { !$0.isEmpty }
        }
        let cure = "for a local cluster: eval \"$(triolet env)\""
        guard let text = endpoint ?? variable("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL") else {
            throw Failure(
                "no S3 endpoint: set AWS_ENDPOINT_URL or pass --endpoint (\(cure))",
                .usage
            )
        }
        let url = URL(string: text)
        let isSecure = url?.scheme == "https"
        guard let url, isSecure || url.scheme == "http", let host = url.host(),
            ["", "/"].contains(url.path()),
            let address = SocketName(
                "\(HTTPOrigin(host: host, port: url.port ?? (isSecure ? 443 : 80)))"
            )
        else {
            throw Failure(
                "invalid endpoint \"\(text)\" (expected for example https://s3.example.com)",
                .usage
            )
        }
        guard let accessKey = variable("AWS_ACCESS_KEY_ID"),
            let secret = variable("AWS_SECRET_ACCESS_KEY")
        else {
            throw Failure("missing AWS_ACCESS_KEY_ID or AWS_SECRET_ACCESS_KEY (\(cure))", .usage)
        }
        self.init(
            address,
            .init(accessKey: accessKey, secretKey: Secret(secret)),
            region: variable("AWS_REGION", "AWS_DEFAULT_REGION") ?? ClientSettings.defaultRegion
        )
        guard isSecure else { return }

        var configuration = TLSConfiguration.makeClientConfiguration()
        let bundle = variable("AWS_CA_BUNDLE")
        if let bundle { configuration.trustRoots = .file(bundle) }
        guard let context = try? NIOSSLContext(configuration: configuration) else {
            throw Failure("cannot read the certificates of \(bundle ?? "the system")", .usage)
        }
        // TLS has no server name for an address; the certificate must then name the address.
        let name =
            (try? SocketAddress(ipAddress: address.host, port: 0)) == nil ? address.host : nil
        self.tls = { try NIOSSLClientHandler(context: context, serverHostname: name) }
    }
}
