import S3Protocol
import Testing

@testable import S3Gateway

struct PrincipalTests {
    /// The sender of a signed request.
    private func sender(_ accessKey: String) async throws -> Principal {
        let time = CalendarTime(seconds: 1_700_000_000)
        let target = try RequestTarget(parsing: "/src/o")
        let signer = RequestSigner(
            accessKey: accessKey,
            secret: TestServer.secret,
            region: "local"
        )
        let headers = signer.signed(
            method: "GET",
            target: target,
            headers: [HeaderField("host", "localhost")],
            payload: .empty,
            at: time
        )
        return try await S3Authenticator(credentials: TestServer.users, region: nil).authenticate(
            SignableRequest(method: "GET", target: target, headers: headers),
            at: time
        )
    }

    @Test("Without the bucket's access control only the root user is authorized")
    func unasked() async throws {
        #expect(try await self.sender(TestServer.accessKey).bound(by: nil) == nil)
        for sender in [try await self.sender("AKIAALICE"), .anonymous(.unsigned)] {
            #expect(throws: S3Error(.accessDenied)) { _ = try sender.bound(by: nil) }
        }
    }
}
