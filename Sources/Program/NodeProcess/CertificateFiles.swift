package import CommandSupport
import FoundationEssentials
import HTTPServer
import Logging
import Metrics
import NIOSSL
package import NodeSettings
import Platform
import Runtime
import Synchronization

/// TLS certificate of the S3 port and its private key, reloaded from two PEM files.
///
/// New connections use the last valid pair. If the files cannot be read or do not match, the node keeps the pair in
/// use, logs a warning, and reads them again after `tls.reload`. It also warns before the certificate expires.
final class CertificateFiles: Sendable {
    private struct Pair {
        let chain: [NIOSSLCertificate]
        let key: NIOSSLPrivateKey
        /// Reused while the files do not change, so that clients can resume TLS sessions.
        let context: NIOSSLContext

        var expires: Date { Date(timeIntervalSince1970: Double(self.chain[0].notValidAfter)) }
    }

    private let settings: NodeConfiguration.TLS
    private let current: Mutex<Pair>
    private let warnings = Mutex(ExpiryWarnings())
    private let logger = Logger(label: "triolet.tls")
    private let expiry = Gauge(label: "tls_certificate_expiry_seconds")
    private let failures = Counter(label: "tls_certificate_failures_total")

    /// - Throws: if the files are not a certificate and its key.
    init(_ settings: NodeConfiguration.TLS) throws(Failure) {
        let pair = try Self.first(settings)
        self.settings = settings
        self.current = Mutex(pair)
        self.loaded(pair)
    }

    /// For new connections: TLS 1.2 or later, HTTP/1.1, clients without certificates.
    var context: NIOSSLContext { self.current.withLock { $0.context } }

    var expires: Date { self.current.withLock { $0.expires } }

    var handlers: TLSHandlerFactory { { NIOSSLServerHandler(context: self.context) } }

    /// Reads the files every `tls.reload`.
    var worker: any Worker {
        PeriodicWorker("reload-certificate", every: self.settings.reload) {
            await WorkerThreads.shared.run { self.reload() }
        }
    }

    func reload() {
        defer { self.warnBeforeExpiry() }
        do {
            let pair = try Self.read(self.settings)
            let isNew = self.current.withLock { current in
                guard current.chain != pair.chain || current.key != pair.key else { return false }
                current = pair
                return true
            }
            if isNew { self.loaded(pair) }
        } catch {
            self.failures.increment()
            self.logger.warning(
                "certificate not loaded, the previous one stays in use: correct both files",
                metadata: ["error": "\(error.reason)"]
            )
        }
    }

    private func loaded(_ pair: Pair) {
        self.expiry.record(pair.expires.timeIntervalSince1970)
        self.logger.info(
            "certificate loaded",
            metadata: ["certificate": "\(pair.chain[0])", "expires": "\(pair.expires.formatted(.iso8601))"]
        )
    }

    private func warnBeforeExpiry() {
        let expires = self.expires
        let warning = self.warnings.withLock { $0.next(expires: expires, now: Date()) }
        guard let warning else { return }
        self.logger.warning(
            "\(warning)",
            metadata: ["file": "\(self.settings.certificate)", "expires": "\(expires.formatted(.iso8601))"]
        )
    }

    // MARK: Reading

    private struct Unusable: Error { let reason: String }

    /// Throws what would stop the start of a node.
    static func check(_ settings: NodeConfiguration.TLS) throws(Failure) { _ = try self.first(settings) }

    private static func first(_ settings: NodeConfiguration.TLS) throws(Failure) -> Pair {
        do { return try self.read(settings) } catch {
            throw Failure("cannot use tls.cert and tls.key: \(error.reason)", .usage)
        }
    }

    private static func read(_ settings: NodeConfiguration.TLS) throws(Unusable) -> Pair {
        let certificate = settings.certificate
        let key = settings.key
        let chain = try self.parse(certificate, kind: "PEM certificate") {
            try NIOSSLCertificate.fromPEMBytes($0)
        }
        guard !chain.isEmpty else { throw Unusable(reason: "\(certificate) has no PEM certificate") }
        let privateKey = try self.parse(key, kind: "PEM private key without a passphrase") {
            try NIOSSLPrivateKey(bytes: $0, format: .pem)
        }
        var configuration = TLSConfiguration.makeServerConfiguration(
            certificateChain: chain.map { .certificate($0) },
            privateKey: .privateKey(privateKey)
        )
        configuration.minimumTLSVersion = .tlsv12
        // Forward secrecy: in TLS 1.2 only these suites have it, in TLS 1.3 all.
        configuration.cipherSuites = "ECDHE+AESGCM:ECDHE+CHACHA20"
        configuration.applicationProtocols = ["http/1.1"]
        do {
            let context = try NIOSSLContext(configuration: configuration)
            return Pair(chain: chain, key: privateKey, context: context)
        } catch {
            throw Unusable(reason: "the key \(key) does not match \(certificate) (\(error))")
        }
    }

    private static func parse<Value>(
        _ path: String,
        kind: String,
        _ parse: ([UInt8]) throws -> Value
    ) throws(Unusable) -> Value {
        let text: String
        do { text = try TextFile.read(path) } catch { throw Unusable(reason: "\(error)") }
        do { return try parse(Array(text.utf8)) } catch {
            throw Unusable(reason: "\(path) has no valid \(kind) (\(error))")
        }
    }
}

extension NodeConfiguration.TLS {
    /// Throws unless the files are a certificate and its key.
    package func check() throws(Failure) { try CertificateFiles.check(self) }
}

extension NIOSSLServerHandler: TLSVersionSource {
    package var versionText: String? {
        switch self.tlsVersion {
        case .tlsv1?: "1.0"
        case .tlsv11?: "1.1"
        case .tlsv12?: "1.2"
        case .tlsv13?: "1.3"
        case nil: nil
        }
    }
}
