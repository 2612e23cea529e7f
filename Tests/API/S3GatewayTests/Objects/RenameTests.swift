import ObjectStore
import S3Protocol
import StoreModel
import TestSupport
import Testing

@testable import S3Gateway

@Suite(.sockets)
struct RenameTests {
    private static func rename(_ server: TestServer, _ source: String, to target: String) async throws -> RawResponse {
        try await server.send("PUT", "\(target)?renameObject", ["x-amz-rename-source": source])
    }

    @Test(
        "A renamed object keeps its content and metadata; the source may include the bucket",
        arguments: ["/src/o", "o", "/src%2Fo", "%6f"]
    )
    func renamed(source: String) async throws {
        try await TestServer.run { server in
            let before = try await server.send("HEAD", "/src/o")
            await server.store.advance(seconds: 100)
            let response = try await server.send(
                "PUT",
                "/src/n?renameObject",
                ["x-amz-rename-source": source, "x-amz-client-token": "t"]
            )
            #expect(response.status == 200 && response.body.isEmpty)
            #expect(try await server.send("HEAD", "/src/o").status == 404)
            let after = try await server.send("GET", "/src/n")
            #expect(after.body == TestServer.hello)
            for name in ["etag", "last-modified", "content-type", "x-amz-meta-k1"] {
                #expect(after.header(name) == before.header(name))
            }
        }
    }

    @Test("The source is decoded once, and a plus is not a space")
    func encoding() async throws {
        try await TestServer.run { server in
            #expect(try await server.send("PUT", "/src/a%2Bb%20%25c").status == 200)
            let response = try await Self.rename(server, "/src/a+b%20%25c", to: "/src/n")
            #expect(response.status == 200)
            #expect(try await server.send("HEAD", "/src/n").status == 200)
        }
    }

    @Test(
        "Objects that cannot be renamed are rejected by name",
        arguments: [
            ("", "/src/n", 400, "InvalidRequest"), ("/src/", "/src/n", 400, "InvalidArgument"),
            ("/src/%", "/src/n", 400, "InvalidArgument"), ("/dst/o", "/src/n", 400, "InvalidRequest"),
            ("/src/d/", "/src/n", 400, "InvalidRequest"), ("/src/o", "/src/d/", 400, "InvalidRequest"),
            ("/src/missing", "/src/n", 404, "NoSuchKey"), ("/absent/o", "/absent/n", 404, "NoSuchBucket"),
        ]
    )
    func refused(source: String, target: String, status: Int, code: String) async throws {
        try await TestServer.run { server in
            let response = try await Self.rename(server, source, to: target)
            #expect(response.status == status && response.code == code)
            #expect(try await server.send("HEAD", "/src/o").status == 200)
        }
    }

    @Test("A rename needs both its parameter and its header")
    func halves() async throws {
        try await TestServer.run { server in
            let response = try await server.send("PUT", "/src/n?renameObject")
            #expect(response.status == 400 && response.code == "InvalidRequest")
            #expect(try await server.send("HEAD", "/src/n").status == 404)
            let other = try await server.send("GET", "/src/o?renameObject")
            #expect(other.status == 501)
        }
    }

    @Test("Conditions apply to the replaced object and to the source")
    func conditions() async throws {
        try await TestServer.run { server in
            #expect(try await server.send("PUT", "/src/t", body: [1]).status == 200)
            let etag = "\"\(TestServer.helloETag)\""
            let (before, after) = ("Mon, 13 Nov 2023 00:00:00 GMT", "Tue, 14 Nov 2023 23:00:00 GMT")
            await server.store.advance(seconds: 10_000)
            for (name, value) in [
                ("If-None-Match", "*"), ("If-Match", etag), ("If-Unmodified-Since", before),
                ("x-amz-rename-source-if-match", "\"other\""), ("x-amz-rename-source-if-none-match", etag),
                ("x-amz-rename-source-if-unmodified-since", before),
            ] {
                let response = try await server.send(
                    "PUT",
                    "/src/t?renameObject",
                    ["x-amz-rename-source": "o", name: value]
                )
                #expect(response.status == 412 && response.code == "PreconditionFailed", "\(name)")
                #expect(response.element("Condition")?.lowercased() == name.lowercased())
            }
            let missing = try await server.send(
                "PUT",
                "/src/n?renameObject",
                ["x-amz-rename-source": "o", "If-Match": etag]
            )
            #expect(missing.status == 404 && missing.code == "NoSuchKey")
            let fits = try await server.send(
                "PUT",
                "/src/n?renameObject",
                [
                    "x-amz-rename-source": "o", "If-None-Match": "*", "x-amz-rename-source-if-match": etag,
                    "x-amz-rename-source-if-unmodified-since": after, "x-amz-rename-source-if-modified-since": before,
                ]
            )
            #expect(fits.status == 200)
            let replaced = try await server.send(
                "PUT",
                "/src/n?renameObject",
                ["x-amz-rename-source": "t", "If-Match": etag, "If-Unmodified-Since": after]
            )
            #expect(replaced.status == 200)
            #expect(try await server.send("GET", "/src/n").body == [1])
        }
    }

    @Test("A rename onto itself changes nothing; buckets with versioning have no renames")
    func itself() async throws {
        try await TestServer.run { server in
            #expect(try await Self.rename(server, "o", to: "/src/o").status == 200)
            #expect(try await server.send("GET", "/src/o").body == TestServer.hello)
            try await server.store.set(.versioning(.enabled), of: Self.src)
            let response = try await Self.rename(server, "o", to: "/src/n")
            #expect(response.status == 501 && response.code == "NotImplemented")
        }
    }

    private static let src = bucket("src")

    private static func bucket(_ text: String) -> BucketName {
        guard let name = BucketName(text) else { preconditionFailure("No bucket: \(text)") }
        return name
    }

    /// Allows all users everything except one action.
    private static func policy(denying action: String?) -> String {
        func statement(_ effect: String, _ action: String) -> String {
            """
            {"Effect": "\(effect)", "Principal": "*", "Action": "\(action)",
             "Resource": "arn:aws:s3:::src/*"}
            """
        }
        let denial = action.map { ", " + statement("Deny", $0) } ?? ""
        return """
            {"Version": "2012-10-17", "Statement": [\(statement("Allow", "s3:*"))\(denial)]}
            """
    }

    @Test("A rename requires read and delete access to the source, and write access to the target")
    func permissions() async throws {
        try await TestServer.run { server in
            for (denied, status) in [
                (nil, 200), ("s3:GetObject", 403), ("s3:DeleteObject", 403), ("s3:PutObject", 403),
            ] as [(String?, Int)] {
                let policy = Self.policy(denying: denied)
                let set = try await server.send("PUT", "/src?policy", body: Array(policy.utf8))
                #expect(set.status == 204)
                _ = try await server.send("PUT", "/src/p", body: [2])
                let response = try await Self.rename(server.as("AKIAALICE"), "p", to: "/src/q")
                #expect(response.status == status, "\(denied ?? "nothing denied")")
            }
        }
    }
}
