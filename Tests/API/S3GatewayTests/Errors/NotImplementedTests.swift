import ObjectStore
import S3Protocol
import TestSupport
import Testing

/// Operations and headers that are not implemented.
@Suite(.sockets)
struct NotImplementedTests {
    @Test(
        "An operation that is not implemented returns 501 and its name",
        arguments: [
            ("GET", "/src?inventory&id=1", "GetBucketInventoryConfiguration"),
            ("POST", "/src?metadataTable", "CreateBucketMetadataTableConfiguration"),
            ("GET", "/src?session", "CreateSession"),
            ("POST", "/src?website", "POST ?website"),
            ("GET", "/src/o?torrent", "GetObjectTorrent"),
            ("POST", "/src/o?restore", "RestoreObject"),
            ("POST", "/src/o?select&select-type=2", "SelectObjectContent"),
            ("PATCH", "/src/o?retention", "PATCH ?retention"),
            ("PUT", "/src/o?annotation&annotationName=a", "PutObjectAnnotation"),
            ("PUT", "/src?default-storage-class", "PutBucketDefaultStorageClass"),
            ("PUT", "/src/o?new-thing", "The parameter new-thing of PutObject"),
            ("POST", "/src/o?uploads&new", "The parameter new of CreateMultipartUpload"),
            ("DELETE", "/src/o?new-thing=", "The parameter new-thing of DeleteObject"),
            ("GET", "/src?acl&policy", "The combination acl and policy"),
            ("GET", "/src/o?uploadId=x&acl", "The parameter acl of ListParts"),
        ]
    )
    func named(method: String, target: String, name: String) async throws {
        try await TestServer.run { server in
            let response = try await server.send(method, target)
            #expect(response.status == 501 && response.code == "NotImplemented")
            #expect(response.element("Message") == "\(name) is not implemented.")
        }
    }

    @Test(
        "A header that is not implemented is rejected for every operation, and named",
        arguments: [
            ("PUT", "/src/n"), ("GET", "/src/o"), ("HEAD", "/src/o"), ("POST", "/src/n?uploads"),
            ("PUT", "/src/n?partNumber=1&uploadId=x"), ("POST", "/src/n?uploadId=x"), ("GET", "/src/o?attributes"),
            ("PUT", "/new-bucket"),
        ]
    )
    func headers(method: String, target: String) async throws {
        try await TestServer.run { server in
            for (name, value, what) in [
                ("x-amz-server-side-encryption-future", "k", "This feature of encryption"),
                ("x-amz-object-lock-event-hold", "ON", "This feature of object lock"),
                ("x-amz-write-offset-bytes", "5", "Appending by another operation than PutObject"),
            ] where (target, name) != ("/src/n", "x-amz-write-offset-bytes") {
                let response = try await server.send(method, target, [(name): value])
                #expect(response.status == 501, "\(name)")
                if method == "HEAD" { continue }
                let message = "\(what) (the header \(name)) is not implemented."
                #expect(response.code == "NotImplemented" && response.element("Header") == name)
                #expect(response.element("Message") == message)
            }
            #expect(try await server.send("GET", "/src/n").status == 404)
            #expect(try await server.send("HEAD", "/new-bucket").status == 404)
        }
    }

    @Test("x-amz-bucket-object-lock-enabled: false creates a bucket, as rclone requires")
    func noObjectLock() async throws {
        try await TestServer.run { server async throws in
            let headers = ["x-amz-bucket-object-lock-enabled": "false"] as KeyValuePairs
            #expect(try await server.send("PUT", "/new-bucket", headers).status == 200)
        }
    }

    @Test("Unknown query parameters are ignored")
    func ownParameters() async throws {
        try await TestServer.run { server async throws in
            #expect(try await server.send("GET", "/src/o?x-id=GetObject&x-trace=7").status == 200)
        }
    }

    @Test("Unknown methods are rejected")
    func methods() async throws {
        try await TestServer.run { server async throws in
            #expect(try await server.send("PATCH", "/src/o").status == 405)
            #expect(try await server.send("DELETE", "/").status == 405)
        }
    }
}
