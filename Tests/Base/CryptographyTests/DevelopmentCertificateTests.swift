import Cryptography
import Testing

struct DevelopmentCertificateTests {
    @Test("A certificate has names, wildcards and addresses, as PEM")
    func forms() throws {
        let hosts = ["localhost", "*.s3.localhost", "127.0.0.1", "::1"]
        let made = try DevelopmentCertificate(hosts: hosts, days: 90)
        for text in [made.authority, made.certificate] {
            #expect(text.hasPrefix("-----BEGIN CERTIFICATE-----\n"))
            #expect(text.hasSuffix("-----END CERTIFICATE-----\n"))
        }
        #expect(made.key.hasPrefix("-----BEGIN PRIVATE KEY-----\n"))
        #expect(made.authority != made.certificate)
    }

    @Test(
        "A wildcard that curl and Python match with no host is refused",
        arguments: ["*", "*.localhost", "*.localhost.", "a*.s3.localhost", "*.*.s3.localhost"]
    )
    func wildcards(host: String) {
        #expect(throws: CertificateError.invalidWildcard(host)) {
            try DevelopmentCertificate(hosts: [host], days: 90)
        }
    }

    @Test(
        "Invalid host names are refused, and never become other fields of the certificate",
        arguments: ["", "a,DNS:b", "a\nb", "@section", "a b", "é", "1:2"]
    )
    func refusals(host: String) {
        #expect(throws: CertificateError.self) {
            try DevelopmentCertificate(hosts: ["localhost", host], days: 90)
        }
    }
}
