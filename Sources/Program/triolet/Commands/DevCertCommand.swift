import ArgumentParser
import CommandSupport
import Cryptography
import FoundationEssentials
import NodeSettings

struct DevCertCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "dev-cert",
        abstract: "Create a TLS certificate for development.",
        discussion: """
            Writes ca.pem, cert.pem and key.pem. Nodes use cert.pem and key.pem (tls.cert and \
            tls.key), clients trust ca.pem (AWS_CA_BUNDLE=ca.pem). The private key of the CA is \
            not stored, so that it cannot sign further certificates.

            For virtual-hosted buckets add a wildcard, as in *.s3.example.com. The default is \
            localhost, *.s3.localhost and the loopback addresses.
            """,
        example: "dev-cert localhost s3.example.test"
    )

    @Argument(help: "Host names and IP addresses of the server.") var hosts = [
        "localhost", "*.s3.localhost", "127.0.0.1", "::1",
    ]

    @Option(help: "Directory of the files.") var directory = "."

    @Flag(help: "Replace files that exist.") var replace = false

    @Option(help: "Validity in days (1 to 825).") var days = 90

    func run() throws {
        guard (1...825).contains(self.days) else {
            throw Failure("invalid --days \(self.days) (valid: 1 to 825)", .usage)
        }
        let directory = URL(fileURLWithPath: self.directory, isDirectory: true)
        for file in ["ca.pem", "cert.pem", "key.pem"].map({ directory.appending(path: $0).path })
        where !self.replace && FileManager.default.fileExists(atPath: file) {
            throw Failure("\(file) exists: choose another --directory, or pass --replace", .usage)
        }
        do {
            let made = try DevelopmentCertificate(hosts: self.hosts, days: self.days)
            try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
            for (name, text) in [("ca.pem", made.authority), ("cert.pem", made.certificate)] {
                let file = directory.appending(path: name)
                try Data(text.utf8).write(to: file, options: .atomic)
                Terminal.print(file.path)
            }
            let key = directory.appending(path: "key.pem").path
            try SecretFile.create(key, made.key)
            Terminal.print(key)
        } catch { throw Failure("cannot create the certificate: \(error)") }
    }
}
