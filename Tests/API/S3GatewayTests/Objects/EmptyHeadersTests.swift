import S3Gateway
import S3Protocol
import TestSupport
import Testing

/// Headers without a value, which programs send for empty settings.
@Suite(.sockets)
struct EmptyHeadersTests {
    @Test(
        "An empty header counts as absent",
        arguments: [
            "x-amz-acl", "x-amz-grant-read", "x-amz-tagging", "Content-Type", "Cache-Control", "Content-Disposition",
            "Expires", "x-amz-server-side-encryption",
        ]
    )
    func absent(name: String) async throws {
        try await TestServer.run { server async throws in
            let put = try await server.send("PUT", "/src/e", [(name): ""], body: [1])
            #expect(put.status == 200, "\(put.text)")
            let shown = try await server.send("GET", "/src/e")
            #expect(shown.body == [1])
            #expect(shown.header("content-type") == "binary/octet-stream")
            #expect(name == "Content-Type" || shown.header(name) == nil)
        }
    }

    @Test(
        "An empty header is rejected if the client may rely on its value",
        arguments: ["x-amz-storage-class", "x-amz-checksum-crc32", "Content-MD5", "If-None-Match"]
    )
    func refused(name: String) async throws {
        try await TestServer.run { server async throws in
            let put = try await server.send("PUT", "/src/e", [(name): ""], body: [1])
            #expect((400...501).contains(put.status))
            #expect(try await server.send("GET", "/src/e").status == 404)
        }
    }

    @Test("CreateBucket and POST forms accept an empty ACL")
    func bucket() async throws {
        try await TestServer.run { server async throws in
            #expect(try await server.send("PUT", "/fresh", ["x-amz-acl": ""]).status == 200)
            let form = [("key", "k"), ("acl", ""), ("file", "content")].map {
                "--X\r\nContent-Disposition: form-data; name=\"\($0.0)\"\r\n\r\n\($0.1)\r\n"
            }
            try await server.createBucket("open", acl: "public-read-write")
            let post = try await server.as(nil).send(
                "POST",
                "/open",
                ["Content-Type": "multipart/form-data; boundary=X"],
                body: Array("\(form.joined())--X--\r\n".utf8)
            )
            #expect(post.status == 204, "\(post.text)")
        }
    }
}
