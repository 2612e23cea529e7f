import S3Gateway
import S3Protocol
import StoreModel
import TestSupport
import Testing

/// What conditional writes reveal to users who may write an object but not read it.
@Suite(.sockets)
struct ConditionAccessTests {
    private typealias Headers = KeyValuePairs<String, String>

    /// Runs with a bucket `hers` of Alice that is open for writing, and her private object `o`.
    ///
    /// `etag` is that of `o`, in quotes.
    private static func run(
        _ body: (_ alice: TestServer, _ bob: TestServer, _ etag: String) async throws -> Void
    ) async throws {
        try await TestServer.run { server in
            let (alice, bob) = (server.as("AKIAALICE"), server.as("AKIABOB"))
            try await alice.createBucket("hers", acl: "public-read-write")
            let put = try await alice.send("PUT", "/hers/o", body: [1])
            try await body(alice, bob, try #require(put.header("etag")))
        }
    }

    /// Sends a conditional write of `hers/o` by each operation with `If-Match`.
    private static func writes(_ sender: TestServer, _ condition: Headers) async throws -> [(name: String, status: Int)]
    {
        #expect(try await sender.send("PUT", "/hers/own", body: [2]).status == 200)
        let upload = try await sender.create("/hers/o")
        let part = try await sender.part("/hers/o", upload, 1, "x")
        let complete = try await sender.complete("/hers/o", upload, [(1, part.header("etag"))], condition)
        let source = [("x-amz-rename-source", "own")] + condition.map { ($0.key, $0.value) }
        let form = """
            --b\r\nContent-Disposition: form-data; name="key"\r\n\r\no\r\n\
            --b\r\nContent-Disposition: form-data; name="file"\r\n\r\nx\r\n--b--\r\n
            """
        let type = "multipart/form-data; boundary=b"
        let post = try await sender.as(nil).send(
            "POST",
            "/hers",
            ["Content-Type": type, "If-Match": condition.first?.value ?? ""],
            body: Array(form.utf8)
        )
        return [
            ("put", try await sender.send("PUT", "/hers/o", condition).status),
            ("copy", try await sender.copy("hers/own", "/hers/o", condition).status), ("complete", complete.status),
            ("form", post.status), ("rename", try await sender.send("PUT", "/hers/o?renameObject", source).status),
            ("delete", try await sender.send("DELETE", "/hers/o", condition).status),
        ]
    }

    @Test("An ETag is compared only for users who may read the object")
    func etags() async throws {
        try await Self.run { alice, bob, etag async throws in
            for guess in [etag, "\"x\""] {
                for (name, status) in try await Self.writes(bob, ["If-Match": guess]) {
                    #expect(status == 403, "\(name) \(guess)")
                }
            }
            let acl = ["x-amz-acl": "public-read"] as Headers
            #expect(try await alice.send("PUT", "/hers/o?acl", acl).status == 200)
            for (name, status) in try await Self.writes(bob, ["If-Match": "\"x\""]) {
                #expect(status == 412, "\(name)")
            }
            #expect(try await bob.send("PUT", "/hers/o", ["If-Match": etag]).status == 200)
        }
    }

    @Test("Size and time are compared only for such users, also per key of DeleteObjects")
    func deletions() async throws {
        try await Self.run { alice, bob, etag async throws in
            let time = alice.now.httpDate
            for (name, value) in [("x-amz-if-match-size", "1"), ("x-amz-if-match-last-modified-time", time)] {
                let response = try await bob.send("DELETE", "/hers/o", [(name): value])
                #expect(response.status == 403 && response.code == "AccessDenied", "\(name)")
            }
            func delete(_ sender: TestServer, _ condition: String) async throws -> String? {
                let list = "<Delete><Object><Key>o</Key>\(condition)</Object></Delete>"
                return try await sender.send("POST", "/hers?delete", body: Array(list.utf8)).code
            }
            for condition in [
                "<ETag>\(etag)</ETag>", "<ETag>x</ETag>", "<Size>1</Size>",
                "<LastModifiedTime>\(time)</LastModifiedTime>",
            ] {
                #expect(try await delete(bob, condition) == "AccessDenied", "\(condition)")
            }
            #expect(try await delete(alice, "<ETag>x</ETag>") == "PreconditionFailed")
            #expect(try await delete(alice, "<ETag>\(etag)</ETag>") == nil)
        }
    }

    @Test("Users who may write or delete an object may test its existence, as in S3")
    func existence() async throws {
        try await Self.run { _, bob, _ async throws in
            let absent = ["If-None-Match": "*"] as Headers
            #expect(try await bob.send("PUT", "/hers/o", absent).status == 412)
            #expect(try await bob.send("DELETE", "/hers/o", ["If-Match": "*"]).status == 204)
            #expect(try await bob.send("DELETE", "/hers/o", ["If-Match": "*"]).status == 404)
            #expect(try await bob.send("PUT", "/hers/o", absent).status == 200)
        }
    }

    @Test("With write access by a policy an ETag requires s3:GetObject, as in S3")
    func policy() async throws {
        try await Self.run { alice, bob, etag async throws in
            let acl = ["x-amz-acl": "private"] as Headers
            #expect(try await alice.send("PUT", "/hers?acl", acl).status == 200)
            for (actions, status, missing) in [
                (#""s3:PutObject""#, 403, 403), (#""s3:PutObject", "s3:GetObject""#, 412, 404),
            ] {
                let policy = """
                    {"Statement": [{"Effect": "Allow", "Principal": "*", "Action": [\(actions)], \
                    "Resource": "arn:aws:s3:::hers/*"}]}
                    """
                let set = try await alice.send("PUT", "/hers?policy", body: Array(policy.utf8))
                #expect(set.status == 204, "\(set.text)")
                let guess = ["If-Match": "\"x\""] as Headers
                #expect(try await bob.send("PUT", "/hers/o", guess).status == status)
                #expect(try await bob.send("PUT", "/hers/none", guess).status == missing)
            }
            #expect(try await bob.send("PUT", "/hers/o", ["If-Match": etag]).status == 200)
        }
    }
}
