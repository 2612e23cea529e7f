import S3Gateway
import TestSupport
import Testing

/// The body of CreateBucket besides the region.
@Suite(.sockets)
struct NewBucketTests {
    private static func document(_ content: String) -> [UInt8] {
        Array("<CreateBucketConfiguration>\(content)</CreateBucketConfiguration>".utf8)
    }

    private static func deferred(_ tags: [(String, String)]) -> [UInt8] {
        let list = tags.map { "<Tag><Key>\($0.0)</Key><Value>\($0.1)</Value></Tag>" }
        return Self.document("<Tags>\(list.joined())</Tags>")
    }

    @Test("The public access block of a new bucket is what a client would have stored")
    func block() async throws {
        try await TestServer.run { server async throws in
            let standard = try await server.send("GET", "/src?publicAccessBlock")
            let sent = """
                <PublicAccessBlockConfiguration><IgnorePublicAcls>true</IgnorePublicAcls>\
                <BlockPublicAcls>true</BlockPublicAcls></PublicAccessBlockConfiguration>
                """
            try await server.enableACLs(in: "src")
            #expect(try await server.send("PUT", "/src?publicAccessBlock", body: Array(sent.utf8)).status == 200)
            #expect(try await server.send("GET", "/src?publicAccessBlock").body == standard.body)
        }
    }

    @Test("A bucket is created with its tags")
    func tags() async throws {
        try await TestServer.run { server async throws in
            let body = Self.deferred([("team", "data"), ("stage", "test")])
            #expect(try await server.send("PUT", "/fresh", body: body).status == 200)
            let tags = try await server.send("GET", "/fresh?tagging")
            #expect(tags.status == 200)
            #expect(tags.elements("Key") == ["team", "stage"])
            #expect(tags.elements("Value") == ["data", "test"])
            let untagged = Self.document("<Tags/><LocationConstraint/>")
            #expect(try await server.send("PUT", "/plain", body: untagged).status == 200)
            #expect(try await server.send("GET", "/plain?tagging").code == "NoSuchTagSet")
        }
    }

    @Test("A request with invalid tags or type creates no bucket")
    func refused() async throws {
        try await TestServer.run { server async throws in
            for (body, code) in [
                (Self.deferred((0..<51).map { ("k\($0)", "v") }), "BadRequest"),
                (Self.deferred([("a", "b"), ("a", "c")]), "InvalidTag"),
                (Self.deferred([("aws:a", "b")]), "InvalidTag"),
                (Self.document("<Tags><Tag><Key>a</Key></Tag></Tags>"), "MalformedXML"),
                (Self.document("<Bucket><Type>Directory</Type></Bucket>"), "NotImplemented"),
                (Self.document("<Location><Name>a1</Name></Location>"), "NotImplemented"),
            ] {
                let response = try await server.send("PUT", "/fresh", body: body)
                #expect(response.code == code)
                #expect(try await server.send("HEAD", "/fresh").status == 404, "\(code)")
            }
        }
    }

    @Test("Creating one's own bucket again fails if the request has tags: the bucket may have others")
    func again() async throws {
        try await TestServer.run { server async throws in
            let first = try await server.send("PUT", "/fresh", body: Self.deferred([("a", "b")]))
            #expect(first.status == 200)
            #expect(try await server.send("PUT", "/fresh").status == 200)
            let second = try await server.send("PUT", "/fresh", body: Self.deferred([("a", "c")]))
            #expect(second.status == 409 && second.code == "BucketAlreadyOwnedByYou")
            #expect(try await server.send("GET", "/fresh?tagging").elements("Value") == ["b"])
        }
    }

    @Test("Responses about a bucket have its ARN")
    func arn() async throws {
        try await TestServer.run { server async throws in
            let arn = "arn:aws:s3:::fresh"
            #expect(try await server.send("PUT", "/fresh").header("x-amz-bucket-arn") == arn)
            #expect(try await server.send("HEAD", "/fresh").header("x-amz-bucket-arn") == arn)
            let all = try await server.send("GET", "/")
            #expect(all.elements("BucketArn").contains(arn))
            #expect(all.elements("BucketRegion").isEmpty)
            let some = try await server.send("GET", "/?prefix=fresh")
            #expect(some.elements("BucketRegion").count == 1)
        }
    }
}
