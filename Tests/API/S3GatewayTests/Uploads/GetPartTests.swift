import S3Protocol
import StoreModel
import TestSupport
import Testing

/// GetPart: reads a part of an open or completed upload.
@Suite(.sockets)
struct GetPartTests {
    /// Uploads `hello ` as part 1 and `world` as part 2 of `path`.
    private static func begin(
        _ path: String,
        at server: TestServer
    ) async throws -> (upload: String, tags: [(number: Int, etag: String?)]) {
        let upload = try await server.create(path)
        var tags: [(number: Int, etag: String?)] = []
        for (number, text) in [(1, "hello "), (2, "world")] {
            let part = try await server.part(path, upload, number, text)
            #expect(part.status == 200)
            tags.append((number, part.header("etag")))
        }
        return (upload, tags)
    }

    private static func target(_ path: String, _ upload: String, _ number: Int = 2) -> String {
        "\(path)?part&partNumber=\(number)&uploadId=\(upload)"
    }

    @Test("A part and its ranges are the same before and after the completion")
    func states() async throws {
        try await TestServer.run { server in
            let (upload, tags) = try await Self.begin("/dst/o", at: server)
            let target = Self.target("/dst/o", upload)
            for status in ["IN_PROGRESS", "COMPLETED"] {
                let part = try await server.send("GET", target)
                #expect(part.status == 200 && part.text == "world")
                #expect(part.header("x-amz-multipart-upload-status") == status)
                #expect(part.header("etag") == tags[1].etag)
                let range = try await server.send("GET", target, ["Range": "bytes=1-2"])
                #expect(range.status == 206 && range.text == "or")
                #expect(range.header("content-range") == "bytes 1-2/5")
                for (condition, text) in [(server.now.httpDate, "or"), ("\"x\"", "world")] {
                    let headers = ["Range": "bytes=1-2", "If-Range": condition] as KeyValuePairs
                    #expect(try await server.send("GET", target, headers).text == text)
                }
                let beyond = try await server.send("GET", target, ["Range": "bytes=5-"])
                #expect(beyond.status == 416 && beyond.code == "InvalidRange")
                let known = ["If-None-Match": tags[1].etag ?? ""] as KeyValuePairs
                #expect(try await server.send("GET", target, known).status == 304)
                let other = ["If-Match": tags[0].etag ?? ""] as KeyValuePairs
                #expect(try await server.send("GET", target, other).status == 412)
                let absent = try await server.send("GET", Self.target("/dst/o", upload, 3))
                #expect(absent.status == 404 && absent.code == "NoSuchPart")
                if status == "IN_PROGRESS" {
                    #expect(try await server.complete("/dst/o", upload, tags).status == 200)
                }
            }
            // The upload is gone with its object.
            #expect(try await server.send("DELETE", "/dst/o").status == 204)
            #expect(try await server.send("GET", target).code == "NoSuchUpload")
        }
    }

    @Test("A part has its own checksum, after the completion by the object's algorithm")
    func checksums() async throws {
        try await TestServer.run { server in
            let enabled = ["x-amz-checksum-mode": "ENABLED"] as KeyValuePairs
            let upload = try await server.create(
                "/dst/o",
                ["x-amz-checksum-algorithm": "CRC32", "x-amz-checksum-type": "FULL_OBJECT"]
            )
            let part = try await server.part("/dst/o", upload, 1, "hello world")
            let checksum = part.header("x-amz-checksum-crc32")
            #expect(checksum == "DUoRhQ==")
            let target = Self.target("/dst/o", upload, 1)
            for _ in 0..<2 {
                let response = try await server.send("GET", target, enabled)
                #expect(response.header("x-amz-checksum-crc32") == checksum)
                _ = try await server.complete("/dst/o", upload, [(1, part.header("etag"))])
            }
        }
    }

    @Test("Invalid numbers, ids and methods are rejected")
    func refusals() async throws {
        try await TestServer.run { server in
            let (upload, _) = try await Self.begin("/dst/o", at: server)
            let none = String(repeating: "0", count: 32)
            for (target, code) in [
                (Self.target("/dst/o", upload, 0), "InvalidArgument"),
                (Self.target("/dst/o", upload, 10_001), "InvalidArgument"),
                (Self.target("/dst/o", none), "NoSuchUpload"), (Self.target("/dst/other", upload), "NoSuchUpload"),
                ("/dst/o?part&partNumber=1", "NoSuchUpload"),
            ] {
                #expect(try await server.send("GET", target).code == code, "\(target)")
            }
            let target = Self.target("/dst/o", upload)
            let put = try await server.send("PUT", target, body: [1])
            #expect(put.status == 501, "It is no UploadPart.")
            #expect(try await server.send("GET", target).text == "world")
        }
    }

    @Test("An open upload is readable by its initiator only, a completed one by the object's ACL")
    func access() async throws {
        try await TestServer.run { root in
            let (alice, bob) = (root.as("AKIAALICE"), root.as("AKIABOB"))
            try await alice.createBucket("hers", acl: "public-read-write")
            let readable = ["x-amz-acl": "public-read"] as KeyValuePairs
            let upload = try await alice.create("/hers/o", readable)
            let part = try await alice.part("/hers/o", upload, 1, "secret")
            let target = Self.target("/hers/o", upload, 1)
            #expect(try await alice.send("GET", target).text == "secret")
            #expect(try await root.send("GET", target).text == "secret")
            for stranger in [bob, root.as(nil)] {
                #expect(try await stranger.send("GET", target).status == 403)
            }
            let tags = [(1, part.header("etag"))]
            #expect(try await alice.complete("/hers/o", upload, tags).status == 200)
            #expect(try await bob.send("GET", target).text == "secret")
            #expect(try await alice.send("PUT", "/hers/o?acl", ["x-amz-acl": "private"]).status == 200)
            #expect(try await bob.send("GET", target).status == 403)
        }
    }

    @Test("A policy must allow s3:GetIncompleteUpload, too, for others to read open uploads")
    func policy() async throws {
        try await TestServer.run { root in
            let (alice, bob) = (root.as("AKIAALICE"), root.as("AKIABOB"))
            #expect(try await alice.send("PUT", "/hers").status == 200)
            let upload = try await alice.create("/hers/o")
            #expect(try await alice.part("/hers/o", upload, 1, "secret").status == 200)
            let target = Self.target("/hers/o", upload, 1)
            for (actions, status) in [
                (#""s3:GetObject""#, 403), (#""s3:GetIncompleteUpload""#, 403),
                (#""s3:GetObject", "s3:GetIncompleteUpload""#, 200),
            ] {
                let policy = """
                    {"Statement": [{"Effect": "Allow", "Principal": "*", "Action": [\(actions)], \
                    "Resource": "arn:aws:s3:::hers/*"}]}
                    """
                let set = try await alice.send("PUT", "/hers?policy", body: Array(policy.utf8))
                #expect(set.status == 204, "\(set.text)")
                #expect(try await bob.send("GET", target).status == status, "\(actions)")
            }
        }
    }
}
