import S3Gateway
import S3Protocol
import StoreModel
import TestSupport
import Testing

/// AWS's published policies that enforce conditional writes and deletions.
@Suite(.sockets)
struct ConditionPolicyTests {
    private typealias Headers = KeyValuePairs<String, String>

    private static let absent = ["If-None-Match": "*"] as Headers

    /// Runs with a bucket `hers` of Alice with this policy, and an object `o`.
    private static func run(
        _ effect: String,
        _ action: String,
        _ condition: String,
        _ body: (_ alice: TestServer, _ bob: TestServer) async throws -> Void
    ) async throws {
        try await TestServer.run { server in
            let (alice, bob) = (server.as("AKIAALICE"), server.as("AKIABOB"))
            #expect(try await alice.send("PUT", "/hers").status == 200)
            #expect(try await alice.send("PUT", "/hers/o", body: [1]).status == 200)
            let policy = """
                {"Version": "2012-10-17", "Statement": [{"Effect": "\(effect)", "Principal": "*", \
                "Action": "s3:\(action)", "Resource": "arn:aws:s3:::hers/*", \
                "Condition": \(condition)}]}
                """
            let set = try await alice.send("PUT", "/hers?policy", body: Array(policy.utf8))
            #expect(set.status == 204, "\(set.text)")
            try await body(alice, bob)
        }
    }

    private static let writeOnce = """
        {"Null": {"s3:if-none-match": "true"}, "Bool": {"s3:ObjectCreationOperation": "true"}}
        """

    @Test("A policy can require If-None-Match of all operations that create objects")
    func writes() async throws {
        try await Self.run("Deny", "PutObject", Self.writeOnce) { alice, _ async throws in
            #expect(try await alice.send("PUT", "/hers/n").status == 403)
            #expect(try await alice.send("PUT", "/hers/n", Self.absent).status == 200)
            #expect(try await alice.send("PUT", "/hers/n", Self.absent).status == 412)
            #expect(try await alice.copy("hers/n", "/hers/c").status == 403)
            #expect(try await alice.copy("hers/n", "/hers/c", Self.absent).status == 200)
            // Parts have no conditions; the completion has one.
            let upload = try await alice.create("/hers/u")
            let parts = [(1, try await alice.part("/hers/u", upload, 1, "x").header("etag"))]
            #expect(try await alice.complete("/hers/u", upload, parts).status == 403)
            #expect(try await alice.complete("/hers/u", upload, parts, Self.absent).status == 200)
        }
    }

    @Test("A rename's condition that allows replacement does not satisfy the policy")
    func renames() async throws {
        try await Self.run("Deny", "PutObject", Self.writeOnce) { alice, _ async throws in
            #expect(try await alice.send("PUT", "/hers/n", Self.absent).status == 200)
            for (target, condition, status) in [("o", "\"x\"", 403), ("o", "*", 412), ("free", "*", 200)] {
                let headers = [("x-amz-rename-source", "n"), ("If-None-Match", condition)]
                let response = try await alice.send("PUT", "/hers/\(target)?renameObject", headers)
                #expect(response.status == status, "\(target) \(condition)")
            }
        }
    }

    @Test("A policy can require If-Match of deletions, also per key of DeleteObjects")
    func deletions() async throws {
        let condition = #"{"Null": {"s3:if-match": "false"}}"#
        try await Self.run("Allow", "DeleteObject", condition) { alice, bob async throws in
            let any = ["If-Match": "*"] as Headers
            func delete(_ condition: String) async throws -> String? {
                let list = "<Delete><Object><Key>o</Key>\(condition)</Object></Delete>"
                return try await bob.send("POST", "/hers?delete", any, body: Array(list.utf8)).code
            }
            #expect(try await bob.send("DELETE", "/hers/o").status == 403)
            #expect(try await bob.send("DELETE", "/hers/o", any).status == 204)
            #expect(try await alice.send("PUT", "/hers/o").status == 200)
            #expect(try await delete("") == "AccessDenied")
            #expect(try await delete("<ETag>*</ETag>") == nil)
        }
    }
}
