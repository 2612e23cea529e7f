import S3Gateway
import S3Protocol
import TestSupport
import Testing

/// Unknown query parameters.
@Suite(.sockets)
struct QueryParameterTests {
    @Test(
        "Parameters that S3 does not know are ignored",
        arguments: [
            ("GET", "/src/o?v=3"), ("GET", "/src/o?Version=2006-03-01"), ("HEAD", "/src/o?v"),
            ("PUT", "/src/p?customer=7"), ("GET", "/src?page=2&new-thing"),
            ("GET", "/src?versioning&withUpdatedAt=true"), ("GET", "/src?list-type=2&marker="),
            ("GET", "/src?continuation-token=&start-after="), ("GET", "/?v=3"),
        ]
    )
    func unknown(method: String, target: String) async throws {
        try await TestServer.run { server async throws in
            #expect(try await server.send(method, target).status == 200)
            let presigned = try server.presigned(method, target)
            #expect(try await server.as(nil).send(method, presigned).status == 200)
        }
    }

    @Test(
        "Encryption or a lock in a query that is not presigned is refused, not ignored",
        arguments: ["x-amz-server-side-encryption=AES256", "X-Amz-Object-Lock-Legal-Hold=ON"]
    )
    func protection(parameter: String) async throws {
        try await TestServer.run { server async throws in
            #expect(try await server.send("PUT", "/src/n?\(parameter)", body: [1]).status == 400)
            #expect(try await server.send("HEAD", "/src/n").status == 404)
        }
    }

    @Test("An anonymous read of a public object may have such a parameter")
    func anonymous() async throws {
        try await TestServer.run { server async throws in
            try await server.enableACLs(in: "src")
            let acl = ["x-amz-acl": "public-read"] as KeyValuePairs
            #expect(try await server.send("PUT", "/src/o?acl", acl).status == 200)
            #expect(try await server.as(nil).send("GET", "/src/o?v=3").body == TestServer.hello)
        }
    }

    @Test("A parameter that may select another operation is rejected: nothing is stored or deleted")
    func operations() async throws {
        try await TestServer.run { server async throws in
            for name in [
                "abac", "accelerate", "acl", "analytics", "annotation", "annotationName=a", "attributes", "cors",
                "default-storage-class", "delete", "encryption", "intelligent-tiering", "inventory", "legal-hold",
                "lifecycle", "location", "logging", "metadataAnnotationTable", "metadataConfiguration",
                "metadataInventoryTable", "metadataJournalTable", "metadataTable", "metrics", "notification",
                "object-lock", "ownershipControls", "part", "policy", "policyStatus", "publicAccessBlock",
                "renameObject", "replication", "requestPayment", "restore", "retention", "select", "session", "tagging",
                "torrent", "uploadId=x", "uploads", "versioning", "versions", "website", "new-thing",
            ] {
                let put = try await server.send("PUT", "/src/n?\(name)", body: [1])
                #expect((400...501).contains(put.status), "PUT \(name)")
                if name == "tagging" { continue }
                let delete = try await server.send("DELETE", "/src/o?\(name)")
                #expect((400...501).contains(delete.status), "DELETE \(name)")
            }
            #expect(try await server.send("GET", "/src").elements("Key") == ["o"])
        }
    }

    @Test(
        "Parameters of S3 that have no effect in an operation are rejected there",
        arguments: [
            ("PUT", "/src/p?versionId=null", "versionId"),
            ("PUT", "/src/p?partNumber=1", "partNumber"),
            ("GET", "/src?list-type=2&marker=a", "marker"),
            ("GET", "/src?continuation-token=a", "continuation-token"),
            ("GET", "/src?start-after=a", "start-after"),
        ]
    )
    func misplaced(method: String, target: String, name: String) async throws {
        try await TestServer.run { server async throws in
            let response = try await server.send(method, target)
            #expect(response.status == 400 && response.code == "InvalidArgument")
            #expect(response.element("ArgumentName") == name)
        }
    }
}
