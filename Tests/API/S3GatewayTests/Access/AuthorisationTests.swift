import S3Gateway
import S3Protocol
import TestSupport
import Testing

@Suite(.sockets)
struct AuthorisationTests {
    @Test("Missing signatures, wrong signatures and unknown keys get no information")
    func refused() async throws {
        try await TestServer.run { server in
            let host = "Host: \(server.host)\r\n"
            for target in ["/src/o", "/", "/src/none", "/src", "/src?acl"] {
                let bare = try await server.exchange(Array("GET \(target) HTTP/1.1\r\n\(host)\r\n".utf8))
                #expect(bare.status == 403 && bare.code == "AccessDenied")
            }
            let head = try server.head("GET", "/src/o")
            let signature = try #require(head.firstRange(of: "Signature=")).upperBound
            var wrong = head
            let digit = head[signature] == "0" ? "1" : "0"
            wrong.replaceSubrange(signature...signature, with: digit)
            let response = try await server.exchange(Array(wrong.utf8))
            #expect(response.status == 403 && response.code == "SignatureDoesNotMatch")
            #expect(response.element("AWSAccessKeyId") == TestServer.accessKey)
            let unknown = head.replacing(TestServer.accessKey, with: "AKIAUNKNOWN")
            #expect(try await server.exchange(Array(unknown.utf8)).code == "InvalidAccessKeyId")
        }
    }

    @Test("The signature is verified before conditions are evaluated")
    func noOracle() async throws {
        try await TestServer.run { server async throws in
            let head = """
                GET /src/o HTTP/1.1\r\nHost: \(server.host)\r\nIf-None-Match: *\r\n\r\n
                """
            #expect(try await server.exchange(Array(head.utf8)).status == 403)
        }
    }

    @Test("Case 99: an unsigned header of S3 is rejected, and named")
    func unsignedHeader() async throws {
        try await TestServer.run { server in
            let response = try await server.send("PUT", "/dst/c", unsigned: ["x-amz-copy-source": "src/o"])
            #expect(response.status == 403 && response.code == "AccessDenied")
            #expect(response.element("HeadersNotSigned") == "x-amz-copy-source")
            #expect(try await server.send("GET", "/dst/c").status == 404)
        }
    }

    @Test("A presigned URL is valid for its method and its key, with signed overrides")
    func presigned() async throws {
        try await TestServer.run { server in
            func get(_ target: String, _ method: String = "GET") async throws -> RawResponse {
                let head = "\(method) \(target) HTTP/1.1\r\nHost: \(server.host)\r\n\r\n"
                return try await server.exchange(Array(head.utf8))
            }
            let target = try server.presigned("GET", "/src/o?response-content-type=image%2Fpng")
            let response = try await get(target)
            #expect(response.status == 200 && response.body == TestServer.hello)
            #expect(response.header("content-type") == "image/png")
            #expect(try await get(target, "DELETE").code == "SignatureDoesNotMatch")
            let other = target.replacing("/src/o", with: "/src/p")
            #expect(try await get(other).code == "SignatureDoesNotMatch")
            let split = try server.presigned("GET", "/src/o?response-content-disposition=a%0D%0ASet-Cookie:b")
            #expect(try await get(split).code == "InvalidArgument")
        }
    }

    @Test("A presigned upload is stored; a request with two signatures is rejected")
    func presignedPut() async throws {
        try await TestServer.run { server in
            let target = try server.presigned("PUT", "/src/uploaded")
            let head = "PUT \(target) HTTP/1.1\r\nHost: \(server.host)\r\nContent-Length: 2\r\n\r\nhi"
            #expect(try await server.exchange(Array(head.utf8)).status == 200)
            #expect(try await server.send("GET", "/src/uploaded").text == "hi")
            #expect(try await server.send("GET", target).status == 400)
        }
    }

    @Test("Case 100: an unexpected bucket owner is rejected")
    func expectedOwner() async throws {
        try await TestServer.run { server async throws in
            func code(_ owner: String) async throws -> String? {
                try await server.copy("src/o", "/dst/c", ["x-amz-source-expected-bucket-owner": owner]).code
            }
            #expect(try await code("123456789012") == "AccessDenied")
            #expect(try await code("me") == "InvalidBucketOwnerAWSAccountID")
            #expect(try await code("000000000000") == nil)
        }
    }

    @Test("With acceptsAnyRegion off only the configured region is valid")
    func region() async throws {
        var settings = S3Settings()
        settings.acceptsAnyRegion = false
        settings.region = "us-east-1"
        try await TestServer.run(settings) { server in
            let head = try server.head("GET", "/src/o").replacing("/us-east-1/", with: "/eu-west-1/")
            let response = try await server.exchange(Array(head.utf8))
            #expect(response.code == "AuthorizationHeaderMalformed")
            #expect(response.element("Region") == "us-east-1")
        }
    }
}
