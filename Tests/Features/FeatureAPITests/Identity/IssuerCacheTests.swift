import OutgoingHTTP
import Runtime
import StoreModel
import Synchronization
import Testing

@testable import EnvironmentSupport
@testable import IdentityAPI
@testable import S3Gateway

struct IssuerCacheTests {
    /// A token of `https://i`, which the Python package joserfc has signed, and its public key.
    private static let token =
        "eyJ0eXAiOiJKV1QiLCJhbGciOiJFZERTQSJ9.eyJpc3MiOiJodHRwczovL2kiLCJzdWIiOiJzIn0.5_T"
        + "zweVevFb3ck5VKB8gcjdxkdvQhPCohJTgN7RSqSec84OlUpj8pk96VMtJRVKX_iKratIg5CK_yMy6jcz" + "4Cg"
    private static let key = "NuH-OvcfInMhCdFbncUnY0iLbGqrEPllzz7VW_D3WcM"

    private final class Issuer: IssuerTransport {
        struct State {
            var status = 200
            var key = IssuerCacheTests.key
            /// The list of keys, in place of one with `key`.
            var list: String?
            var keysURL = "https://other/keys"
            var requests: [IssuerRequest] = []
        }

        let state = Mutex(State())

        var requests: [IssuerRequest] { self.state.withLock { $0.requests } }

        func send(_ request: IssuerRequest) -> (status: Int, text: String) {
            self.state.withLock { state in
                state.requests.append(request)
                let list = state.list ?? #"[{"kty":"OKP","crv":"Ed25519","x":"\#(state.key)"}]"#
                let keys = #"{"keys":\#(list)}"#
                let discovery = #"{"issuer":"https://i","jwks_uri":"\#(state.keysURL)"}"#
                return (state.status, request.url.text == state.keysURL ? keys : discovery)
            }
        }

        func read(file path: String) -> [UInt8] {
            Array((path == "/token" ? IssuerCacheTests.token : "a secret").utf8)
        }
    }

    private let time = TestTime(seconds: 1_000)
    private let issuer = Issuer()
    private let cache: IssuerCache

    init() {
        self.cache = IssuerCache(
            transport: self.issuer,
            environment: Environment(
                time: self.time,
                random: TestRandom(),
                background: TestBackground(),
                threads: InlineThreadPool()
            )
        )
    }

    /// The code of the error; nil if the token is verified.
    private func refusal(
        after pause: Duration = .zero,
        by record: IssuerRecord = .init(url: "https://i")
    ) async -> String? {
        self.time.advance(milliseconds: UInt64(pause.components.seconds) * 1_000)
        do throws(STSError) {
            try await self.cache.verify(WebToken(parsing: Self.token), by: record)
        } catch { return error.code }
        return nil
    }

    @Test("Any number of unknown tokens cause one fetch in a pause, and a new key counts after it")
    func flood() async {
        self.issuer.state.withLock { $0.key = "" }
        await withDiscardingTaskGroup { group in
            for _ in 0..<100 {
                group.addTask { #expect(await self.refusal() == "InvalidIdentityToken") }
            }
        }
        #expect(self.issuer.requests.count == 2)
        self.issuer.state.withLock { $0.key = Self.key }
        #expect(await self.refusal(after: IssuerCache.pause) == nil)
        #expect(await self.refusal(after: IssuerCache.pause) == nil)
        #expect(self.issuer.requests.count == 4)
    }

    @Test("A withdrawn key stops counting after 5 minutes")
    func withdrawal() async {
        #expect(await self.refusal() == nil)
        self.issuer.state.withLock { $0.key = "" }
        #expect(await self.refusal(after: IssuerCache.renewalAge) == "InvalidIdentityToken")
    }

    @Test(
        "The last key ends with its withdrawal, also if no token arrives until the issuer fails",
        arguments: ["[]", "null", #"[{"use":"enc"}]"#]
    )
    func lastKey(list: String) async {
        #expect(await self.refusal() == nil)
        self.issuer.state.withLock { $0.list = list }
        self.time.advance(milliseconds: UInt64(IssuerCache.backgroundAge / .milliseconds(1)))
        await self.cache.renew { [IssuerRecord(url: "https://i")] }
        while self.issuer.requests.count < 4 { await Task.yield() }
        self.issuer.state.withLock { $0.status = 500 }
        #expect(await self.refusal(after: IssuerCache.renewalAge - IssuerCache.backgroundAge) != nil)
    }

    @Test("A deleted issuer gets no further request")
    func deleted() async {
        #expect(await self.refusal() == nil)
        self.time.advance(milliseconds: UInt64(IssuerCache.backgroundAge / .milliseconds(1)))
        await self.cache.renew { [] }
        await self.cache.renew {
            Issue.record("The cache still has the issuer.")
            return []
        }
        #expect(self.issuer.requests.count == 2)
    }

    @Test("The keys of a failing issuer count for an hour")
    func failure() async {
        #expect(await self.refusal() == nil)
        self.issuer.state.withLock { $0.status = 500 }
        #expect(await self.refusal(after: IssuerCache.ageMax - .seconds(1)) == nil)
        #expect(await self.refusal(after: .seconds(1)) == "IDPCommunicationError")
        #expect(self.issuer.requests.count == 3)
    }

    @Test("A remote issuer directs no request to a plain port")
    func plainAddress() async {
        self.issuer.state.withLock { $0.keysURL = "http://127.0.0.1:7331/v1/keys" }
        #expect(await self.refusal() == "IDPCommunicationError")
        #expect(self.issuer.requests.count == 1)
    }

    @Test(
        "An issuer gets no other file than one with its own token",
        arguments: [("https://i", "/token", 2), ("https://i", "/secret", 0), ("https://evil", "/token", 0)]
    )
    func tokenFile(url: String, file: String, requests: Int) async {
        var record = IssuerRecord(url: url)
        record.tokenFile = file
        _ = await self.refusal(by: record)
        #expect(self.issuer.requests.map(\.authorization) == Array(repeating: "Bearer " + Self.token, count: requests))
    }

    @Test("Plain HTTP is valid only on loopback")
    func addresses() {
        let valid = ["https://a.example/x?y", "http://localhost:1", "http://127.0.0.2", "http://[::1]:8200/v1"]
        let invalid = [
            "http://a.example", "http://127.0.0.1.example", "http://localhost@a.example", "file:///etc", "https://",
            "https://a:99999", "https://a/ b",
        ]
        #expect((valid + invalid).filter { ServerURL($0) != nil } == valid)
    }
}
