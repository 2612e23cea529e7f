import NIOCore
import NIOHTTP1
import S3Client
import Synchronization
import Testing

@testable import AdminAPI

/// One key and one bucket.
final class FixedAccess: AccessAdmin {
    static let secret = "never-shown-again"

    let changes = Mutex<[GrantChange]>([])

    private static let user = KeyReport.User(id: "alice-id", name: "alice", account: "000000000001")
    private static let report = KeyReport(
        id: "TRIO1",
        name: "laptop",
        user: user,
        source: .cluster,
        created: 1_700_000_000
    )

    func keys() async throws(AdminError) -> KeyList { KeyList(keys: [Self.report]) }

    func key(_ name: String) async throws(AdminError) -> KeyReport {
        guard name == "TRIO1" else { throw AdminError(.unknown, "there is no key \(name)") }
        return Self.report
    }

    func createKey(_ request: KeyRequest) async throws(AdminError) -> NewKey {
        switch request.user {
        case "root": throw AdminError(.invalid, "not root")
        case "taken": throw AdminError(.conflict, "there already")
        case "late": throw AdminError(.unavailable, "too few nodes")
        default: return NewKey(key: Self.report, secretKey: Self.secret)
        }
    }

    func deleteKey(_ name: String) async throws(AdminError) -> KeyReport {
        try await self.key(name)
    }

    func change(_ change: GrantChange) async throws(AdminError) -> GrantReport {
        self.changes.withLock { $0.append(change) }
        let given = change.permissions
        return GrantReport(
            bucket: change.bucket,
            user: Self.user,
            read: given.read == true,
            write: given.write == true,
            owner: given.owner == true
        )
    }

    func buckets() async throws(AdminError) -> BucketList {
        BucketList(buckets: [try await self.bucket("photos")])
    }

    func bucket(_ name: String) async throws(AdminError) -> BucketReport {
        guard name == "photos" else { throw AdminError(.unknown, "there is no such bucket") }
        return BucketReport(
            name: name,
            created: 1_700_000_000,
            owner: Self.user,
            versioning: "enabled",
            settings: ["policy"]
        )
    }

    func createBucket(_ request: BucketRequest) async throws(AdminError) -> BucketReport {
        try await self.bucket(request.name)
    }

    func deleteBucket(_ name: String) async throws(AdminError) { _ = try await self.bucket(name) }
}

struct AccessTests {
    /// Sends a request to the port of a server; the body says that it is JSON unless `type` does.
    private struct Caller {
        let client: HTTPClient
        var headers: HTTPHeaders = [:]

        func send(
            _ method: HTTPMethod,
            _ target: String,
            _ body: String = "",
            type: String = "application/json"
        ) async throws -> (status: Int, text: String, headers: HTTPHeaders) {
            var headers = self.headers
            headers.add(name: "Content-Length", value: "\(body.utf8.count)")
            if !type.isEmpty { headers.add(name: "Content-Type", value: type) }
            let head = HTTPRequestHead(
                version: .http1_1,
                method: method,
                uri: target,
                headers: headers
            )
            var parts = body.isEmpty ? [] : [ByteBuffer(string: body)]
            return try await self.client.send(head) {
                parts.popLast()
            } receive: { head, body in
                (Int(head.status.code), try await body.text(), head.headers)
            }
        }
    }

    private func withServer(
        token: String? = nil,
        _ body: (Caller, FixedAccess) async throws -> Void
    ) async throws {
        let settings = AdminServer.Settings(host: "127.0.0.1", port: 0, token: token)
        try await TestNode.run(settings) { node in
            try await body(Caller(client: node.client), node.access)
        }
    }

    @Test("Only the response to the creation of a key contains its secret")
    func keys() async throws {
        try await self.withServer { caller, _ in
            let new = try await caller.send(.POST, "/v1/keys", #"{"user":"alice"}"#)
            #expect(new.status == 201 && new.text.contains(FixedAccess.secret))
            #expect(new.headers["cache-control"] == ["no-store"])
            for (method, target) in [
                (HTTPMethod.GET, "/v1/keys"), (.GET, "/v1/keys/TRIO1"), (.DELETE, "/v1/keys/TRIO1"),
            ] {
                let answer = try await caller.send(method, target)
                #expect(answer.status == 200 && answer.text.contains("\"name\":\"alice\""))
                #expect(!answer.text.contains("secret"))
            }
            let printed =
                "\(NewKey(key: try await FixedAccess().key("TRIO1"), secretKey: "s3cret"))"
            #expect(!printed.contains("s3cret"))
        }
    }

    @Test("Errors have their status and a message")
    func refusals() async throws {
        try await self.withServer { caller, _ in
            for (body, status, part) in [
                (#"{"user":"root"}"#, 400, "not root"),
                (#"{"user":"taken"}"#, 409, "there already"),
                (#"{"user":"late"}"#, 503, "too few nodes"), ("nonsense", 400, ""),
                (#"{"user":7}"#, 400, ""),
            ] {
                let answer = try await caller.send(.POST, "/v1/keys", body)
                #expect(answer.status == status)
                #expect(part.isEmpty || answer.text.contains(part))
            }
            for target in ["/v1/keys/none", "/v1/buckets/none"] {
                #expect(try await caller.send(.GET, target).status == 404)
                #expect(try await caller.send(.DELETE, target).status == 404)
            }
        }
    }

    @Test("PUT grants permissions and DELETE revokes them, one by one or all")
    func grants() async throws {
        try await self.withServer { caller, access in
            let path = "/v1/keys/TRIO1/grants/photos"
            let given = try await caller.send(.PUT, path, #"{"read":true,"owner":false}"#)
            #expect(given.status == 200)
            #expect(given.text.contains("\"read\":true") && given.text.contains("\"owner\":false"))
            #expect(try await caller.send(.DELETE, path + "?permissions=write,owner").status == 200)
            #expect(try await caller.send(.DELETE, path).status == 200)
            #expect(try await caller.send(.DELETE, path + "?permissions=all").status == 400)
            let expected: [(isGrant: Bool, GrantPermissions)] = [
                (true, GrantPermissions(read: true, owner: false)),
                (false, GrantPermissions(write: true, owner: true)), (false, .all),
            ]
            let changes = expected.map { isGrant, permissions in
                GrantChange(
                    key: "TRIO1",
                    bucket: "photos",
                    isGrant: isGrant,
                    permissions: permissions
                )
            }
            #expect(access.changes.withLock { $0 } == changes)
        }
    }

    @Test("Buckets are listed, returned, created and deleted")
    func buckets() async throws {
        try await self.withServer { caller, _ in
            for (method, target, body, status) in [
                (HTTPMethod.GET, "/v1/buckets", "", 200), (.GET, "/v1/buckets/photos", "", 200),
                (.POST, "/v1/buckets", #"{"name":"photos","owner":"TRIO1"}"#, 201),
                (.DELETE, "/v1/buckets/photos", "", 204),
            ] {
                let answer = try await caller.send(method, target, body)
                #expect(answer.status == status)
                #expect(status == 204 || answer.text.contains("\"versioning\":\"enabled\""))
            }
        }
    }

    @Test("With a token configured, local clients need it for keys and buckets, not for reports")
    func token() async throws {
        try await self.withServer(token: "t0ken") { caller, _ in
            let report = try await caller.send(.GET, "/v1/layout").status
            #expect(report == 200)
            for target in ["/v1/keys", "/v1/keys/TRIO1", "/v1/buckets", "/v1/buckets/photos"] {
                #expect(try await caller.send(.GET, target).status == 401)
                var entitled = caller
                entitled.headers = ["Authorization": "Bearer t0ken"]
                #expect(try await entitled.send(.GET, target).status == 200)
            }
        }
    }
}
