import Cryptography
import NIOCore
import NIOSSL
package import Peering

extension PeerTLS {
    /// TLS 1.3 with a self-signed certificate that is made for this value alone.
    ///
    /// - Throws: if no key or certificate can be made.
    package init(isRequired: @autoclosure @escaping @Sendable () -> Bool) throws {
        let made = try SelfSignedCertificate(name: "Triolet node")
        let certificate = try NIOSSLCertificate(bytes: Array(made.certificate.utf8), format: .pem)
        var configuration = TLSConfiguration.makeServerConfiguration(
            certificateChain: [.certificate(certificate)],
            privateKey: .privateKey(try NIOSSLPrivateKey(bytes: Array(made.key.utf8), format: .pem))
        )
        configuration.minimumTLSVersion = .tlsv13
        // Each end must show a certificate, which the callback of the handler then judges.
        configuration.certificateVerification = .noHostnameVerification
        configuration.trustRoots = .certificates([])
        // A connection is often closed because the other end is silent.
        configuration.shutdownTimeout = .milliseconds(100)
        let context = try NIOSSLContext(configuration: configuration)
        let own = Digest.sha256(of: try certificate.toDERBytes())
        self.init(isRequired: isRequired) { isDialer, learn in
            let verify: NIOSSLCustomVerificationCallback = { chain, verdict in
                guard let other = try? chain.first?.toDERBytes() else {
                    return verdict.succeed(.failed)
                }
                learn(own, Digest.sha256(of: other))
                verdict.succeed(.certificateVerified)
            }
            guard isDialer else {
                return NIOSSLServerHandler(context: context, customVerificationCallback: verify)
            }
            return try NIOSSLClientHandler(context: context, serverHostname: nil, customVerificationCallback: verify)
        }
    }
}
