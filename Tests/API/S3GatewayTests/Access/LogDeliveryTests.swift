import S3Gateway
import TestSupport
import Testing

/// Grants to the group LogDelivery, which writes access logs in S3.
@Suite(.sockets)
struct LogDeliveryTests {
    private static let group = "http://acs.amazonaws.com/groups/s3/LogDelivery"
    private static let withGrants = [("x-amz-acl", "log-delivery-write"), ("x-amz-object-ownership", "ObjectWriter")]

    @Test("Grants to the group LogDelivery are stored and returned, single or as a canned ACL")
    func kept() async throws {
        try await TestServer.run { server async throws in
            try await server.enableACLs(in: "src")
            for (name, value, permissions) in [
                ("x-amz-grant-read", "uri=\"\(Self.group)\"", ["READ"]),
                ("x-amz-acl", "log-delivery-write", ["WRITE", "READ_ACP", "FULL_CONTROL"]),
            ] {
                let set = try await server.send("PUT", "/src?acl", [(name, value)])
                #expect(set.status == 200)
                let list = try await server.send("GET", "/src?acl")
                #expect(list.elements("URI").allSatisfy { $0 == Self.group })
                #expect(list.elements("URI").count == (permissions.count + 1) / 2)
                #expect(list.elements("Permission") == permissions)
                // The response is a valid request.
                #expect(try await server.send("PUT", "/src?acl", body: list.body).status == 200)
                #expect(try await server.send("GET", "/src?acl").body == list.body)
            }
            let new = try await server.send("PUT", "/logs", Self.withGrants)
            #expect(new.status == 200)
            #expect(try await server.send("GET", "/logs?acl").elements("URI").count == 2)
        }
    }

    @Test("Grants to the group LogDelivery match no request, and are not public")
    func withoutEffect() async throws {
        try await TestServer.run { server async throws in
            let alice = server.as("AKIAALICE")
            let made = try await alice.send("PUT", "/hers", Self.withGrants)
            #expect(made.status == 200)
            for stranger in [server.as("AKIABOB"), server.as(nil)] {
                #expect(try await stranger.send("PUT", "/hers/o", body: [1]).status == 403)
                #expect(try await stranger.send("GET", "/hers?acl").status == 403)
            }
            let status = try await alice.send("GET", "/hers?policyStatus")
            #expect(status.element("IsPublic") == "false")
        }
    }
}
