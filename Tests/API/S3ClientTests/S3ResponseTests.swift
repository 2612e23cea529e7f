import OutgoingHTTP
import Testing

@testable import S3Client

struct S3ResponseTests {
    @Test(
        "An error that is cut off or cannot be parsed is no success",
        arguments: ["<Error><Code>InternalError</Code>", "<Error><!-- c --></Error>", "<Error/>"]
    )
    func unreadableError(text: String) {
        #expect(S3Failure(status: 200, body: Array(text.utf8)) != nil)
    }

    @Test("An error after the status 200 is detected")
    func lateError() {
        let text =
            "<?xml version=\"1.0\"?>   <Error><Code>InternalError</Code>"
            + "<Message>m</Message><RequestId>7</RequestId></Error>"
        let failure = S3Failure(status: 200, body: Array(text.utf8))
        #expect(failure?.description == "200 InternalError: m (request 7)")
        #expect(S3Failure(status: 200, body: Array("<CopyObjectResult/>".utf8)) == nil)
    }

    @Test("The header Host has no default port, which a proxy would drop")
    func defaultPort() throws {
        var secure = HTTPEndpoint(HTTPOrigin(host: "s3.example", port: 443))
        #expect(secure.authority == "s3.example:443")
        try secure.useTLS(trusting: nil)
        #expect(secure.authority == "s3.example")
        #expect(HTTPEndpoint(HTTPOrigin(host: "::1", port: 80)).authority == "[::1]")
    }
}
