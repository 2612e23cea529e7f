import CommandSupport
import Foundation
import TestSupport
import Testing

@testable import NodeProcess
@testable import NodeSettings
@testable import triolet

struct CertificateFilesTests {
    /// A certificate and its private key.
    private struct Pair {
        let certificate: String
        let key: String
    }

    private let directory: TemporaryDirectory
    private let settings: NodeConfiguration.TLS

    init() throws {
        self.directory = try TemporaryDirectory()
        self.settings = NodeConfiguration.TLS(
            certificate: self.directory.path + "/cert.pem",
            key: self.directory.path + "/key.pem",
            reload: .seconds(60)
        )
    }

    private func write(_ certificate: String, _ key: String) throws {
        _ = try self.directory.file("cert.pem", certificate)
        _ = try self.directory.file("key.pem", key)
    }

    @Test("New connections use a new pair when both files are replaced, and the old one until then")
    func replaced() throws {
        try self.write(Self.first.certificate, Self.first.key)
        let files = try CertificateFiles(self.settings)
        let before = files.context
        files.reload()
        #expect(files.context === before, "Sessions could not be resumed.")
        let half = String(Self.second.certificate.prefix(300))
        for (certificate, key) in [
            (Self.second.certificate, Self.first.key), (half, Self.second.key),
            (Self.second.certificate + half, Self.second.key), ("", ""),
            (Self.second.certificate, String(Self.second.key.prefix(100))),
        ] {
            try self.write(certificate, key)
            files.reload()
            #expect(files.context === before)
        }
        try FileManager.default.removeItem(atPath: self.settings.certificate)
        files.reload()
        #expect(files.context === before)
        try self.write(Self.second.certificate, Self.second.key)
        files.reload()
        #expect(files.context !== before)
    }

    @Test("A node does not start without a certificate and its key; the error names the file")
    func refused() throws {
        func failure() -> String {
            do throws(Failure) {
                _ = try CertificateFiles(self.settings)
                return ""
            } catch { return "\(error)" }
        }
        #expect(failure().contains("cannot read \(self.settings.certificate)"))
        try self.write(Self.first.certificate, "nonsense")
        #expect(failure().contains("\(self.settings.key) has no valid PEM private key"))
        try self.write(Self.first.certificate, Self.second.key)
        #expect(failure().contains("does not match \(self.settings.certificate)"))
    }

    @Test("Warnings start 14 days before a certificate expires, one a day, until it is renewed")
    func expiry() {
        var warnings = ExpiryWarnings()
        let expires = Date(timeIntervalSince1970: 1_800_000_000)
        func warning(daysBefore days: Double, _ expires: Date) -> String? {
            warnings.next(expires: expires, now: expires.addingTimeInterval(-days * 86_400))
        }
        #expect(warning(daysBefore: 14.1, expires) == nil)
        #expect(warning(daysBefore: 13.9, expires)?.contains("expires in 13 days") == true)
        #expect(warning(daysBefore: 13, expires) == nil)
        #expect(warning(daysBefore: 12.8, expires)?.contains("expires in 12 days") == true)
        #expect(warning(daysBefore: 90, expires.addingTimeInterval(90 * 86_400)) == nil)
        #expect(warning(daysBefore: -0.1, expires)?.contains("has expired") == true)
    }

    private static let first = Pair(
        certificate: """
            -----BEGIN CERTIFICATE-----
            MIIBfzCCASWgAwIBAgIURUaSfuqz7lssGC684qqCm4CXWyUwCgYIKoZIzj0EAwIw
            FDESMBAGA1UEAwwJYS5leGFtcGxlMCAXDTI2MTIyMzAxNDQzOVoYDzIxMjYxMTI5
            MDE0NDM5WjAUMRIwEAYDVQQDDAlhLmV4YW1wbGUwWTATBgcqhkjOPQIBBggqhkjO
            PQMBBwNCAAS6yizFffeg/Rr63eJcLlxddLw9cQBrAEE3veH3hm4A6kPxrWaRBd/F
            iy+rE356JHhbajoHwpqtqdUiQbiSZdgFo1MwUTAdBgNVHQ4EFgQU+InOTCipWcjc
            +ufLCUYVZ3oY/G8wHwYDVR0jBBgwFoAU+InOTCipWcjc+ufLCUYVZ3oY/G8wDwYD
            VR0TAQH/BAUwAwEB/zAKBggqhkjOPQQDAgNIADBFAiEA4VPXfUUO2mP8RZgr8dzN
            zlqfGrfPxSQIXVVDHGVRe48CIAsbKp1hP9AHSBSD8P4etpM9N1yFSM871I52vewr
            cTIF
            -----END CERTIFICATE-----

            """,
        key: """
            -----BEGIN PRIVATE KEY-----
            MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQgeAO2ZRi3fKtxXGQg
            2WvwGFUv0pYAOheF6hGr9xFE3dShRANCAAS6yizFffeg/Rr63eJcLlxddLw9cQBr
            AEE3veH3hm4A6kPxrWaRBd/Fiy+rE356JHhbajoHwpqtqdUiQbiSZdgF
            -----END PRIVATE KEY-----

            """
    )

    private static let second = Pair(
        certificate: """
            -----BEGIN CERTIFICATE-----
            MIIBfjCCASWgAwIBAgIUXR0B4ov+KfMXAHkw/iD3YHdh5PIwCgYIKoZIzj0EAwIw
            FDESMBAGA1UEAwwJYi5leGFtcGxlMCAXDTI2MTIyMzAxNDQzOVoYDzIxMjYxMTI5
            MDE0NDM5WjAUMRIwEAYDVQQDDAliLmV4YW1wbGUwWTATBgcqhkjOPQIBBggqhkjO
            PQMBBwNCAASUE8j1PhnWr0wzy95ITQERrWzkFFnUD2ASS2t5AameiCI4aNM+XT+1
            dGeGTlMAk70LdoqCfh7VVIL2WtYOrQNho1MwUTAdBgNVHQ4EFgQUStTzSX6rA8hT
            A5zmdOTdWdUd0gYwHwYDVR0jBBgwFoAUStTzSX6rA8hTA5zmdOTdWdUd0gYwDwYD
            VR0TAQH/BAUwAwEB/zAKBggqhkjOPQQDAgNHADBEAiBOPLN7wg1T3pBuGQIn7lX/
            jYuLe428Oj87hG7TpMm4zAIgIz8YdmxJOof9F9gj20C+pwHhV5quU4rD8kQQsRed
            B0o=
            -----END CERTIFICATE-----

            """,
        key: """
            -----BEGIN PRIVATE KEY-----
            MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQgTO44VANgYXdDsAwY
            PomIAYuWOCTYxe8REf1LqqMkrPqhRANCAASUE8j1PhnWr0wzy95ITQERrWzkFFnU
            D2ASS2t5AameiCI4aNM+XT+1dGeGTlMAk70LdoqCfh7VVIL2WtYOrQNh
            -----END PRIVATE KEY-----

            """
    )
}
