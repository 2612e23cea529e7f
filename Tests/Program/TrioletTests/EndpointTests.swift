import AdminAPI
import Foundation
import NIOHTTP1
import TestSupport
import Testing

@testable import Administration

struct EndpointTests {
    private static let all: [any AnyEndpoint] = Endpoints.all + FeatureAPIs.endpoints

    @Test("docs/reference/admin-api.md lists exactly the endpoints that are declared")
    func reference() throws {
        // Names in capitals stand for a segment of the path.
        let listed = try DocumentedBytes.text(page: "docs/reference/admin-api.md").matches(
            of: /`(GET|POST|PUT|PATCH|DELETE) (\/v1[A-Za-z0-9\/-]+)`/
        ).map { "\($0.1) " + String($0.2).replacing(/[A-Z]{2,}/, with: "*") }
        let declared = Self.all.map {
            "\($0.method.rawValue) " + $0.path.replacing(/\{\w+\}/, with: "*")
        }
        #expect(Set(declared).count == declared.count, "An endpoint hides another one.")
        #expect(Set(declared).symmetricDifference(listed).sorted() == [])
    }

    @Test("Keys, buckets, quotas and secrets always need the token, and no endpoint is open")
    func access() {
        let guarded = ["keys", "buckets", "usage", "quotas", "settings", "secrets"].map {
            "/v1/" + $0
        }
        for endpoint in Self.all {
            #expect(endpoint.access != .open, "\(endpoint.path)")
            if guarded.contains(where: endpoint.path.hasPrefix) {
                #expect(endpoint.access == .token, "\(endpoint.path)")
            }
        }
    }

    @Test("Names of fields become snake case, and names of zones stay as they are")
    func json() throws {
        struct Report: Codable, Equatable {
            var nodesUp = 1, zones = ["rack_a": true, "rackB": false]
        }
        let data = try AdminJSON.encode(Report())
        #expect(String(decoding: data, as: UTF8.self) == #"{"nodes_up":1,"zones":{"rackB":false,"rack_a":true}}"#)
        #expect(try AdminJSON.decode(Report.self, from: data) == Report())
    }

    @Test("A name cannot leave its segment of the path")
    func target() {
        #expect(Endpoints.revoke.target(of: ["a/b", "c?d"]) == "/v1/keys/a%2Fb/grants/c%3Fd")
    }

    @Test("A revocation names some permissions, or all by naming none")
    func permissions() throws {
        let some = try GrantPermissions(list: "read,owner")
        #expect(some.read == true && some.write != true && some.owner == true)
        #expect(try GrantPermissions(list: nil) == .all)
        for list in ["", "read,", "all"] {
            #expect(throws: AdminError.self) { try GrantPermissions(list: list) }
        }
    }
}
