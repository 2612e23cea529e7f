import S3Gateway
import TestSupport
import Testing

/// Policies for AWS services and identity providers, which send no requests to this server.
@Suite(.sockets)
struct ServicePrincipalTests {
    /// Policies that S3 documents for buckets with inventory reports, and similar ones.
    private static func statement(_ effect: String, _ principal: String) -> String {
        """
        {"Version": "2012-10-17", "Statement": [{"Sid": "a", "Effect": "\(effect)", \(principal), \
        "Action": "s3:PutObject", "Resource": ["arn:aws:s3:::hers/*"]}]}
        """
    }

    private static let inventory = """
        {"Version": "2012-10-17", "Statement": [{"Sid": "InventoryPolicy", "Effect": "Allow", \
        "Principal": {"Service": "s3.amazonaws.com"}, "Action": "s3:PutObject", \
        "Resource": ["arn:aws:s3:::hers/*"], "Condition": {"ArnLike": {"aws:SourceArn": \
        "arn:aws:s3:::source"}, "StringEquals": {"aws:SourceAccount": "123456789012", \
        "s3:x-amz-acl": "bucket-owner-full-control"}}}]}
        """

    @Test("A policy for a service or an identity provider is stored, and matches no request")
    func withoutEffect() async throws {
        try await TestServer.run { server async throws in
            let alice = server.as("AKIAALICE")
            #expect(try await alice.send("PUT", "/hers").status == 200)
            for policy in [
                Self.inventory,
                Self.statement("Allow", #""Principal": {"Service": "s3.amazonaws.com"}"#),
                Self.statement("Allow", #""Principal": {"Federated": "accounts.google.com"}"#),
                Self.statement("Deny", #""Principal": {"Service": ["a.amazonaws.com", "b.aws"]}"#),
            ] {
                let set = try await alice.send("PUT", "/hers?policy", body: Array(policy.utf8))
                #expect(set.status == 204, "\(set.text)")
                #expect(try await alice.send("GET", "/hers?policy").text == policy)
                #expect(try await alice.send("PUT", "/hers/o", body: [1]).status == 200)
                #expect(try await server.as("AKIABOB").send("PUT", "/hers/o").status == 403)
                #expect(try await server.as(nil).send("PUT", "/hers/o").status == 403)
            }
        }
    }

    @Test("A denial to all but a service denies every request")
    func exception() async throws {
        try await TestServer.run { server async throws in
            let alice = server.as("AKIAALICE")
            #expect(try await alice.send("PUT", "/hers").status == 200)
            let except = #""NotPrincipal": {"Service": "s3.amazonaws.com"}"#
            let policy = Array(Self.statement("Deny", except).utf8)
            #expect(try await alice.send("PUT", "/hers?policy", body: policy).status == 204)
            #expect(try await alice.send("PUT", "/hers/o", body: [1]).status == 403)
            #expect(try await alice.send("DELETE", "/hers?policy").status == 204)
            #expect(try await alice.send("PUT", "/hers/o", body: [1]).status == 200)
        }
    }
}
