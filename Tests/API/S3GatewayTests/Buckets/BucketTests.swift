import S3Gateway
import S3Protocol
import TestSupport
import Testing

@Suite(.sockets)
struct BucketTests {
    @Test("Buckets are created, listed, and deleted when they are empty")
    func life() async throws {
        try await TestServer.run { server in
            let made = try await server.send("PUT", "/fresh/")
            #expect(made.status == 200 && made.header("location") == "/fresh")
            let head = try await server.send("HEAD", "/fresh")
            #expect(head.status == 200)
            #expect(head.header("x-amz-bucket-region") == "local")
            #expect(try await server.send("PUT", "/fresh").status == 200)
            #expect(try await server.send("PUT", "/fresh/k").status == 200)
            #expect(try await server.send("DELETE", "/fresh").code == "BucketNotEmpty")
            #expect(try await server.send("DELETE", "/fresh/k").status == 204)
            #expect(try await server.send("DELETE", "/fresh").status == 204)
            #expect(try await server.send("HEAD", "/fresh").status == 404)
            #expect(try await server.send("PUT", "/Bad_Name").code == "InvalidBucketName")
        }
    }

    @Test(
        "Creating one's own bucket again succeeds in any region: clients do so before uploads",
        arguments: ["local", "us-east-1", "eu-west-1"]
    )
    func again(region: String) async throws {
        var settings = S3Settings()
        settings.region = region
        try await TestServer.run(settings) { server async throws in
            #expect(try await server.send("PUT", "/src").status == 200)
            #expect(try await server.send("GET", "/src/o").body == TestServer.hello)
            let other = try await server.as("AKIABOB").send("PUT", "/src")
            #expect(other.status == 409 && other.code == "BucketAlreadyExists")
        }
    }

    @Test("Any location is valid unless the server requires its region")
    func location() async throws {
        let body = Array(
            """
            <CreateBucketConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/">\
            <LocationConstraint>eu-west-1</LocationConstraint></CreateBucketConfiguration>
            """.utf8
        )
        try await TestServer.run { server in
            #expect(try await server.send("PUT", "/fresh", body: body).status == 200)
            let shown = try await server.send("GET", "/fresh?location")
            #expect(
                shown.text.hasSuffix(
                    "<LocationConstraint xmlns=\"\(XMLWriter.namespace)\">" + "local</LocationConstraint>"
                )
            )
            let rubbish = try await server.send("PUT", "/fresh", body: Array("<!DOCTYPE a>".utf8))
            #expect(rubbish.code == "MalformedXML")
        }
        var settings = S3Settings()
        settings.acceptsAnyRegion = false
        settings.region = "us-east-1"
        try await TestServer.run(settings) { server in
            let response = try await server.send("PUT", "/fresh", body: body)
            #expect(response.code == "IllegalLocationConstraintException")
            // As in S3, us-east-1 is an empty element.
            let shown = try await server.send("GET", "/src?location")
            #expect(shown.text.hasSuffix("></LocationConstraint>"))
        }
    }

    @Test("All buckets are listed with their owner, optionally in pages")
    func list() async throws {
        try await TestServer.run { server in
            let all = try await server.send("GET", "/")
            #expect(all.elements("Name") == ["dst", "examplebucket", "src"])
            #expect(all.element("ID") == "owner-id")
            let first = try await server.send("GET", "/?max-buckets=2")
            #expect(first.elements("Name") == ["dst", "examplebucket"])
            let token = try #require(first.element("ContinuationToken"))
            let escaped = PercentEncoding.encode(token.utf8)
            let rest = try await server.send("GET", "/?continuation-token=\(escaped)")
            #expect(rest.elements("Name") == ["src"])
            #expect(try await server.send("GET", "/?prefix=d").elements("Name") == ["dst"])
        }
    }

    @Test("Virtual-hosted-style requests name the bucket in the host")
    func virtualHost() async throws {
        try await TestServer.run { server in
            let signer = RequestSigner(accessKey: TestServer.accessKey, secret: TestServer.secret, region: "us-east-1")
            let signed = signer.signed(
                method: "GET",
                target: try RequestTarget(parsing: "/o"),
                headers: [HeaderField("host", "src.localhost:7330")],
                payload: .empty,
                at: server.now
            )
            let lines = ["GET /o HTTP/1.1"] + signed.map { "\($0.name): \($0.value)" }
            let bytes = Array((lines.joined(separator: "\r\n") + "\r\n\r\n").utf8)
            #expect(try await server.exchange(bytes).body == TestServer.hello)
        }
    }

    @Test(
        "Unset bucket settings return S3's error or default",
        arguments: [
            ("policy", "NoSuchBucketPolicy"), ("cors", "NoSuchCORSConfiguration"),
            ("lifecycle", "NoSuchLifecycleConfiguration"), ("tagging", "NoSuchTagSet"),
            ("logging", nil),
            ("encryption", "ServerSideEncryptionConfigurationNotFoundError"),
            ("requestPayment", nil),
            ("publicAccessBlock", "NoSuchPublicAccessBlockConfiguration"), ("accelerate", nil),
            ("ownershipControls", "OwnershipControlsNotFoundError"),
            ("object-lock", "ObjectLockConfigurationNotFoundError"),
        ] as [(String, String?)]
    )
    func settings(name: String, code: String?) async throws {
        try await TestServer.run { server in
            try await server.enableACLs(in: "src")
            let response = try await server.send("GET", "/src?\(name)")
            #expect(response.code == code)
            #expect(response.status == (code == nil ? 200 : 404))
            #expect(try await server.send("GET", "/none?\(name)").code == "NoSuchBucket")
            #expect(try await server.send("PUT", "/src?\(name)").status == 400)
        }
    }

    @Test("The default ACL grants full control to the owner; unknown grantees are rejected")
    func accessControl() async throws {
        try await TestServer.run { server in
            for target in ["/src?acl", "/src/o?acl"] {
                let shown = try await server.send("GET", target)
                #expect(shown.element("Permission") == "FULL_CONTROL")
                #expect(shown.elements("ID") == ["owner-id", "owner-id"])
                #expect(try await server.send("PUT", target, body: shown.body).status == 200)
                #expect(try await server.send("PUT", target, ["x-amz-acl": "private"]).status == 200)
                let wrong = try await server.send("PUT", target, ["x-amz-acl": "open"])
                #expect(wrong.code == "InvalidArgument")
                let other = Array(shown.text.replacing("owner-id", with: "other").utf8)
                #expect(try await server.send("PUT", target, body: other).code == "InvalidArgument")
                #expect(try await server.send("PUT", target).status == 400)
            }
            #expect(try await server.send("GET", "/src/none?acl").code == "NoSuchKey")
            let tags = try await server.send("GET", "/src/o?tagging")
            #expect(tags.text.contains("<TagSet></TagSet>"))
        }
    }
}
