import Testing

@testable import S3Client

struct S3ResponseTests {
    @Test(
        "An error that is cut off or cannot be parsed is no success",
        arguments: ["<Error><Code>InternalError</Code>", "<Error><!-- c --></Error>", "<Error/>"]
    )
    func unreadableError(text: String) {
        #expect(S3Failure(status: 200, text: text) != nil)
    }

    @Test("An error after the status 200 is detected")
    func lateError() {
        let text =
            "<?xml version=\"1.0\"?>   <Error><Code>InternalError</Code>"
            + "<Message>m</Message><RequestId>7</RequestId></Error>"
        let failure = S3Failure(status: 200, text: text)
        #expect(failure?.description == "200 InternalError: m (request 7)")
        #expect(S3Failure(status: 200, text: "<CopyObjectResult/>") == nil)
    }
}
