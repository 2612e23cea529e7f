import S3Gateway
import S3Protocol
import StoreModel
import TestSupport
import Testing

@testable import EnvironmentSupport

/// Request contexts of policies: no spelling of a request evades a condition.
@Suite(.sockets)
struct PolicyRequestTests {
    private static func statement(
        _ effect: String,
        _ action: String,
        principal: String = #""Principal": "*""#,
        condition: String = "{}"
    ) -> String {
        """
        {"Effect": "\(effect)", \(principal), "Action": "s3:\(action)", "Resource": \
        ["arn:aws:s3:::hers", "arn:aws:s3:::hers/*"], "Condition": \(condition)}
        """
    }

    /// Runs with a bucket `hers` of Alice with this policy, and an object `o`.
    private static func run(
        _ statements: String...,
        credentials: any Credentials = TestServer.users,
        body: (_ alice: TestServer, _ bob: TestServer) async throws -> Void
    ) async throws {
        try await TestServer.run(credentials: credentials) { server in
            let (alice, bob) = (server.as("AKIAALICE"), server.as("AKIABOB"))
            #expect(try await alice.send("PUT", "/hers").status == 200)
            #expect(try await alice.send("PUT", "/hers/o", body: [1]).status == 200)
            let policy = #"{"Statement": [\#(statements.joined(separator: ", "))]}"#
            let set = try await alice.send("PUT", "/hers?policy", body: Array(policy.utf8))
            #expect(set.status == 204, "\(set.text)")
            try await body(alice, bob)
        }
    }

    @Test("Allow with NotPrincipal is rejected, and a stored one allows nothing")
    func notPrincipal() async throws {
        let except = #""NotPrincipal": {"AWS": "arn:aws:iam::222222222222:root"}"#
        let text = #"{"Statement": \#(Self.statement("Allow", "*", principal: except))}"#
        let bucket = try #require(BucketName("hers"))
        try await Self.run(Self.statement("Allow", "*")) { alice, bob async throws in
            let refused = try await alice.send("PUT", "/hers?policy", body: Array(text.utf8))
            #expect(refused.status == 400 && refused.code == "MalformedPolicy")
            #expect(refused.text.contains("NotPrincipal is valid with Effect Deny only"))
            #expect(try await alice.as(nil).send("GET", "/hers/o").status == 200)
            try await alice.store.set(.document(.policy, Array(text.utf8)), of: bucket)
            #expect(try await alice.as(nil).send("GET", "/hers/o").status == 403)
            #expect(try await bob.send("GET", "/hers/o").status == 403)
            #expect(try await alice.send("DELETE", "/hers?policy").status == 204)
            #expect(try await alice.send("GET", "/hers/o").status == 200)
        }
    }

    @Test(
        "A slow copy needs the right to its source at its end, and a quick one is not judged again",
        arguments: [("GetObject", UInt64(500), 403), ("PutObject", 500, 200), ("GetObject", 499, 200)]
    )
    func slowCopy(denied: String, milliseconds: UInt64, status: Int) async throws {
        let allowing = Self.statement("Allow", "*")
        let policy = #"{"Statement": [\#(allowing), \#(Self.statement("Deny", denied))]}"#
        try await Self.run(allowing) { alice, bob async throws in
            #expect(try await bob.send("PUT", "/his").status == 200)
            await bob.store.inject(MemoryStore.Faults(copyDelay: .untilReleased))
            async let copy = bob.copy("hers/o", "/his/o")
            try await bob.store.waitForCopies(1)
            #expect(try await alice.send("PUT", "/hers?policy", body: Array(policy.utf8)).status == 204)
            bob.store.gatewayTime.advance(milliseconds: milliseconds)
            await bob.store.releaseCopies()
            #expect(try await copy.status == status)
        }
    }

    @Test("A policy for a service is stored, and matches no request")
    func service() async throws {
        let service = #""Principal": {"Service": "s3.amazonaws.com"}"#
        try await Self.run(Self.statement("Allow", "*", principal: service)) { alice, bob async throws in
            #expect(try await bob.send("GET", "/hers/o").status == 403)
            #expect(try await alice.send("GET", "/hers?policy").text.contains("s3.amazonaws.com"))
        }
    }

    @Test("The bucket's owner can replace a policy that denies everything")
    func lockout() async throws {
        try await Self.run(Self.statement("Deny", "*")) { alice, bob async throws in
            #expect(try await alice.send("GET", "/hers/o").status == 403)
            #expect(try await alice.send("GET", "/hers?policyStatus").status == 403)
            #expect(try await bob.send("DELETE", "/hers?policy").status == 403)
            #expect(try await alice.send("GET", "/hers?policy").status == 200)
            #expect(try await alice.send("DELETE", "/hers?policy").status == 204)
            #expect(try await alice.send("GET", "/hers/o").status == 200)
        }
    }

    @Test("Of a repeated header the effective value is evaluated")
    func repeatedHeaders() async throws {
        let condition = #"{"StringLike": {"s3:x-amz-acl": "public*"}}"#
        try await Self.run(Self.statement("Deny", "PutObject", condition: condition)) { alice, _ async throws in
            let acls = [("x-amz-acl", "public-read"), ("x-amz-acl", "private")]
            #expect(try await alice.send("PUT", "/hers/p", acls).status == 403)
            #expect(try await alice.send("PUT", "/hers/p", Array(acls.reversed())).status == 200)
        }
    }

    @Test("An empty header that counts as absent does not satisfy a policy")
    func emptyHeader() async throws {
        let header = "x-amz-server-side-encryption"
        let condition = #"{"Null": {"s3:\#(header)": "true"}}"#
        try await Self.run(Self.statement("Deny", "PutObject", condition: condition)) { alice, _ async throws in
            #expect(try await alice.send("PUT", "/hers/p").status == 403)
            #expect(try await alice.send("PUT", "/hers/p", [header: ""]).status == 403)
        }
    }

    @Test("Headers in the query of a presigned URL are evaluated")
    func presignedHeaders() async throws {
        let condition = #"{"StringLike": {"s3:x-amz-acl": "public*"}}"#
        try await Self.run(Self.statement("Deny", "PutObject", condition: condition)) { alice, _ async throws in
            for (acl, status) in [("public-read", 403), ("private", 200)] {
                let target = try alice.presigned("PUT", "/hers/p?X-Amz-Acl=\(acl)")
                #expect(try await alice.as(nil).send("PUT", target).status == status, "\(acl)")
            }
        }
    }

    @Test("The further actions of a PutObject can be denied")
    func furtherActions() async throws {
        try await Self.run(
            Self.statement("Deny", "PutObjectAcl"),
            Self.statement("Deny", "PutObjectTagging"),
            Self.statement("Deny", "GetObject")
        ) { alice, _ async throws in
            #expect(try await alice.send("PUT", "/hers/p").status == 200)
            #expect(try await alice.send("PUT", "/hers/p", ["x-amz-acl": "private"]).status == 403)
            let granted = ["x-amz-grant-read": "id=\"bob-id\""] as KeyValuePairs
            #expect(try await alice.send("PUT", "/hers/p", granted).status == 403)
            #expect(try await alice.send("POST", "/hers/p?uploads", granted).status == 403)
            #expect(try await alice.send("PUT", "/hers/p", ["x-amz-tagging": "a=b"]).status == 403)
            let attributes = ["x-amz-object-attributes": "ETag"] as KeyValuePairs
            #expect(try await alice.send("GET", "/hers/p?attributes", attributes).status == 403)
        }
    }

    @Test("A list without max-keys is evaluated with 1,000")
    func maxKeys() async throws {
        let condition = #"{"NumericGreaterThan": {"s3:max-keys": 10}}"#
        try await Self.run(Self.statement("Deny", "ListBucket", condition: condition)) { alice, _ async throws in
            for (query, status) in [("", 403), ("?max-keys=", 403), ("?max-keys=10", 200)] {
                #expect(try await alice.send("GET", "/hers\(query)").status == status, "\(query)")
            }
        }
    }

    @Test("The source of a copy is evaluated in any encoding")
    func copySource() async throws {
        let condition = #"{"StringLike": {"s3:x-amz-copy-source": "/hers/o*"}}"#
        try await Self.run(Self.statement("Deny", "PutObject", condition: condition)) { alice, _ async throws in
            for source in ["hers/o", "/hers/o", "hers%2F%6F"] {
                #expect(try await alice.copy(source, "/hers/copy").status == 403, "\(source)")
            }
            #expect(try await alice.send("PUT", "/hers/p").status == 200)
            #expect(try await alice.copy("hers/p", "/hers/copy").status == 200)
        }
    }

    @Test("DeleteObjects applies a policy to each version")
    func versions() async throws {
        let version = String(repeating: "a", count: 32)
        let condition = #"{"StringEquals": {"s3:VersionId": "\#(version)"}}"#
        try await Self.run(Self.statement("Deny", "DeleteObjectVersion", condition: condition)) {
            alice,
            _ async throws in
            func delete(_ version: String) async throws -> String {
                let list = """
                    <Delete><Object><Key>o</Key><VersionId>\(version)</VersionId></Object></Delete>
                    """
                return try await alice.send("POST", "/hers?delete", body: Array(list.utf8)).text
            }
            #expect(try await delete(version).contains("<Code>AccessDenied</Code>"))
            let other = String(repeating: "b", count: 32)
            #expect(try await !delete(other).contains("<Code>AccessDenied</Code>"))
        }
    }

    @Test("The tags in the body of a PutObjectTagging are evaluated, and no others")
    func requestTags() async throws {
        let condition = #"{"ForAllValues:StringEquals": {"s3:RequestObjectTagKeys": "color"}}"#
        try await Self.run(Self.statement("Allow", "PutObjectTagging", condition: condition)) { _, bob async throws in
            for (key, status) in [("color", 200), ("secret", 403)] {
                let tags = """
                    <Tagging><TagSet><Tag><Key>\(key)</Key><Value>1</Value></Tag></TagSet></Tagging>
                    """
                let response = try await bob.send(
                    "PUT",
                    "/hers/o?tagging",
                    ["x-amz-tagging": "color=1"],
                    body: Array(tags.utf8)
                )
                #expect(response.status == status, "\(key)")
            }
        }
    }

    @Test("A presigned upload has an unsigned body and the age of its signature")
    func presigned() async throws {
        let unsigned = #"{"StringEquals": {"s3:x-amz-content-sha256": "UNSIGNED-PAYLOAD"}}"#
        let old = #"{"NumericGreaterThanEquals": {"s3:signatureAge": "0"}}"#
        try await Self.run(
            Self.statement("Deny", "PutObject", condition: unsigned),
            Self.statement("Deny", "GetObject", condition: old)
        ) { alice, _ async throws in
            #expect(try await alice.send("PUT", "/hers/p").status == 200)
            #expect(try await alice.send("GET", "/hers/o").status == 200)
            for method in ["PUT", "GET"] {
                let target = try alice.presigned(method, "/hers/o")
                let head = "\(method) \(target) HTTP/1.1\r\nhost: \(alice.host)\r\n"
                let response = try await alice.exchange(Array("\(head)content-length: 0\r\n\r\n".utf8))
                #expect(response.status == 403 && response.code == "AccessDenied", "\(method)")
                // An unsigned hash does not count as a signed body.
                let hash = ["x-amz-content-sha256": PayloadHash.empty.text] as KeyValuePairs
                let hashed = try await alice.as(nil).send(method, target, hash)
                #expect(hashed.status == 403 && hashed.code == "AccessDenied", "\(method)")
            }
        }
    }

    @Test("RestrictPublicBuckets limits a public policy to users of the owner's account")
    func restricted() async throws {
        let colleague = S3User(id: "bob-id", displayName: "bob", account: "111111111111")
        let credentials = FixedCredentials(
            root: TestServer.owner,
            [
                TestServer.accessKey: .init(secret: TestServer.secret, owner: TestServer.owner),
                "AKIAALICE": .init(secret: TestServer.secret, owner: TestServer.alice),
                "AKIABOB": .init(secret: TestServer.secret, owner: colleague),
            ]
        )
        for (users, status) in [(credentials, 200), (TestServer.users, 403)] {
            try await Self.run(Self.statement("Allow", "*"), credentials: users) { alice, bob async throws in
                let block = """
                    <PublicAccessBlockConfiguration><RestrictPublicBuckets>true\
                    </RestrictPublicBuckets></PublicAccessBlockConfiguration>
                    """
                let set = try await alice.send("PUT", "/hers?publicAccessBlock", body: Array(block.utf8))
                #expect(set.status == 200)
                #expect(try await bob.send("GET", "/hers/o").status == status)
                #expect(try await alice.as(nil).send("GET", "/hers/o").status == 403)
            }
        }
    }
}
