import S3Protocol
import Testing

/// Headers in the query of a presigned request.
struct QueryHeadersTests {
    private func merged(_ query: String, _ headers: [HeaderField] = []) throws -> [String] {
        let target = try RequestTarget(parsing: "/b/k?\(query)")
        return QueryHeaders.merged(headers, with: target).map { "\($0.name)=\($0.value)" }
    }

    @Test("Parameters with the prefix x-amz- and conditions are headers, in any case")
    func names() throws {
        #expect(
            try self.merged("X-Amz-Acl=private&x-amz-meta-a=b%20c&If-None-Match=%2A&key=7&x-id=P") == [
                "x-amz-acl=private", "x-amz-meta-a=b c", "if-none-match=*",
            ]
        )
    }

    @Test("Parameters of the signature and of the body's transfer are not headers")
    func others() throws {
        let names = [
            "X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-Date", "X-Amz-Expires", "X-Amz-SignedHeaders",
            "X-Amz-Signature", "X-Amz-Security-Token", "X-Amz-Content-Sha256", "x-amz-checksum-crc32",
            "x-amz-checksum-algorithm", "x-amz-sdk-checksum-algorithm", "x-amz-trailer", "x-amz-decoded-content-length",
            "Content-Type", "Content-Length", "Host", "Authorization", "Transfer-Encoding",
        ]
        #expect(try self.merged(names.map { "\($0)=1" }.joined(separator: "&")).isEmpty)
    }

    @Test("The query replaces a header, which may be an unsigned condition")
    func precedence() throws {
        let headers = [HeaderField("If-None-Match", "x"), HeaderField("Host", "h")]
        #expect(try self.merged("if-none-match=%2A", headers) == ["host=h", "if-none-match=*"])
        #expect(try self.merged("key=7", headers) == ["if-none-match=x", "host=h"])
    }
}
