import ObjectStore
import Runtime
import S3Protocol
import StoreModel
import Synchronization
import Testing

@testable import EnvironmentSupport
@testable import S3Gateway

struct SessionTests {
    /// Two nodes with one manual clock: the first issues keys, and the second checks them.
    private final class Subject: Sendable {
        let time = TestTime(seconds: TestServer.start)
        let store = MemoryKeys()
        let secrets = Mutex([SecretKey("first")])

        init() { self.store.add("PARENT", user: "carol") }

        func node() -> KeyDirectory {
            KeyDirectory(
                fixed: TestServer.users,
                environment: Environment(
                    time: self.time,
                    random: TestRandom(),
                    background: TestBackground(),
                    threads: InlineThreadPool()
                ),
                clusterSecrets: { self.secrets.withLock { $0 } },
                readKeys: { () async throws(ClusterError) in try await self.store.accessKeys() }
            )
        }
    }

    private let test = Subject()
    private let checker: KeyDirectory

    init() { self.checker = self.test.node() }

    private func issue(seconds: Int64 = 3_600) async throws -> TemporaryKey {
        let node = self.test.node()
        let parent = try #require(try await node.credential(for: "PARENT"))
        return node.issue(to: .key("PARENT"), as: parent, seconds: seconds, policy: StoredPolicy.readWrite.text)
    }

    private func refusal(of key: TemporaryKey, after seconds: Int64 = 0) async throws -> S3Error.Code? {
        self.test.time.advance(milliseconds: UInt64(seconds) * 1_000 + 1)
        guard let credential = try await self.checker.session(of: key.accessKey, token: key.token.revealed) else {
            return .invalidToken
        }
        #expect(credential.secret == SecretKey(key.secret.revealed))
        return credential.refusal(at: self.test.time.calendarTime)?.code
    }

    @Test(
        "A key ends at its requested duration, at most 12 hours, and announces an expiry 5 minutes before",
        arguments: [(900, 600), (43_200, 42_900), (Int64.max, 42_900)] as [(Int64, Int64)]
    )
    func expiry(asked: Int64, announced: Int64) async throws {
        let key = try await self.issue(seconds: asked)
        #expect(key.expiry.seconds == Int64(TestServer.start) + announced)
        #expect(try await self.refusal(of: key, after: announced + 299) == nil)
        #expect(try await self.refusal(of: key, after: 1) == .expiredToken)
    }

    @Test("A node that gets no notice ends a session 5 s after its parent has changed", arguments: 0..<5)
    func revocation(change: Int) async throws {
        let key = try await self.issue()
        #expect(try await self.refusal(of: key) == nil)
        self.test.store.edit { record in
            var user = UserRecord(record.keys[0].user)
            switch change {
            case 0: record.keys = []
            case 1: record.keys[0].created = HybridTime(microseconds: 2)
            case 2: record.keys[0].secret = SecretText("another secret")
            case 3: record.keys[0].expiry = TestServer.start + 5
            default: user.epoch = 2
            }
            record.identities.users["carol"] = user
        }
        #expect(try await self.refusal(of: key, after: 5) != nil)
    }

    @Test("A session lasts as long as the cluster secret that has signed it")
    func clusterSecret() async throws {
        let key = try await self.issue()
        self.test.secrets.withLock { $0.insert(SecretKey("second"), at: 0) }
        #expect(try await self.refusal(of: key) == nil)
        self.test.secrets.withLock { _ = $0.removeLast() }
        #expect(try await self.refusal(of: key) == .invalidToken)
    }

    @Test("No byte of a token can change, and neither valid nor altered ones cause further reads")
    func alteration() async throws {
        let key = try await self.issue()
        let bytes = try #require(Base64.bytes(ofURLText: key.token.revealed.utf8))
        for index in bytes.indices {
            var altered = bytes
            altered[index] ^= 1
            let text = Base64.urlText(altered)
            let accessKey = SecurityToken(parsing: text)?.claims.accessKey ?? key.accessKey
            #expect(try await self.checker.session(of: accessKey, token: text) == nil)
            #expect(try await self.checker.session(of: key.accessKey, token: key.token.revealed) != nil)
        }
        #expect(try await self.checker.session(of: "ASIAOTHER", token: key.token.revealed) == nil)
        #expect(self.test.store.reads == 2, "Each node has read the keys once.")
    }

    @Test("The longest token can be parsed, and fits into the record of a job")
    func size() {
        func text(_ count: Int) -> String { String(repeating: "x", count: count) }
        var identity = WebIdentity(
            role: text(Limit.plainNameBytes),
            subject: text(WebIdentity.subjectBytesMax),
            policies: [text(Limit.userNameBytes)]
        )
        identity.claims = [[], []]
        while identity.fitsInToken { identity.claims[1].append("x") }
        identity.claims[1].removeLast()
        let claims = SessionClaims(
            number: 1,
            issued: CalendarTime(seconds: 1),
            seconds: 1,
            parent: .web(identity),
            policy: text(SessionClaims.policyBytesMax)
        )
        let token = SecurityToken(
            claims,
            signedBy: .init(cluster: SecretKey(""), parent: SecretKey(""), generation: [])
        )
        #expect(SecurityToken(parsing: token.text)?.claims == claims)
        #expect(token.text.count + 1_500 < JobSender.textBytesMax)
    }
}
