import ObjectStore
import Runtime
import S3Gateway
import S3Protocol
import StoreModel
import Synchronization
import TestSupport
import Testing

@testable import EnvironmentSupport

@Suite(.sockets)
struct KeyDirectoryTests {
    /// A directory with a manual clock.
    private struct Subject {
        let time = TestTime(seconds: TestServer.start)
        let store = MemoryKeys()
        let background = TestBackground()
        let directory: KeyDirectory

        init() {
            self.directory = KeyDirectory(
                fixed: TestServer.users,
                environment: Environment(
                    time: self.time,
                    random: TestRandom(),
                    background: self.background,
                    threads: InlineThreadPool()
                ),
                clusterSecrets: { [SecretKey("the cluster secret")] },
                readKeys: { [store] () async throws(ClusterError) in try await store.accessKeys() }
            )
        }

        func knows(_ id: String) async throws -> Bool {
            try await self.directory.credential(for: id) != nil
        }

        /// Waits until no read is in flight.
        func settle() async { await self.background.settle() }
    }

    @Test("A new key is valid at once, and a fresh cache needs no read")
    func reads() async throws {
        let test = Subject()
        #expect(try await test.knows("AKIANEW") == false)
        #expect(test.store.reads == 1)
        test.store.add("AKIANEW", user: "carol")
        test.time.advance(milliseconds: 300)
        #expect(try await test.knows("AKIANEW"))
        #expect(test.store.reads == 2)
        test.time.advance(milliseconds: 1_900)
        for _ in 0..<10 { #expect(try await test.knows("AKIANEW")) }
        #expect(test.store.reads == 2)
        // The next read begins in the background; this request uses the cache.
        test.time.advance(milliseconds: 200)
        test.store.hold()
        #expect(try await test.knows("AKIANEW"))
        test.store.release()
        await test.settle()
        #expect(test.store.reads == 3)
    }

    @Test("A deleted key is rejected after 5 s at the latest, even while reads fail")
    func deletion() async throws {
        for fails in [false, true] {
            let test = Subject()
            test.store.add("AKIANEW", user: "carol")
            #expect(try await test.knows("AKIANEW"))
            test.store.remove("AKIANEW")
            if fails { test.store.fail(.quorumUnavailable) }
            test.time.advance(milliseconds: 4_999)
            // Begins a read in the background; the cache is still valid.
            #expect(try await test.knows("AKIANEW"))
            await test.settle()
            test.time.advance(milliseconds: 2)
            if fails {
                await #expect(throws: ClusterError.self) { try await test.knows("AKIANEW") }
            } else {
                #expect(try await test.knows("AKIANEW") == false)
            }
            #expect(try await test.knows(TestServer.accessKey), "The root key needs no read.")
        }
    }

    @Test("Unknown keys cause at most four reads per second")
    func flood() async throws {
        let test = Subject()
        for number in 0..<1_000 {
            #expect(try await test.knows("AKIA\(number)") == false)
            test.time.advance(milliseconds: 1)
        }
        await test.settle()
        #expect((4...5).contains(test.store.reads))
    }

    @Test("A read that began before a key was created does not decide about it")
    func overlap() async throws {
        let test = Subject()
        #expect(try await test.knows("AKIANEW") == false)
        test.time.advance(milliseconds: 300)
        test.store.hold()
        async let early = test.knows("AKIANEW")
        await test.store.isHeld()
        test.store.add("AKIANEW", user: "carol")
        test.time.advance(milliseconds: 300)
        async let late = test.knows("AKIANEW")
        for _ in 0..<100 { await Task.yield() }
        test.store.release()
        _ = try await early
        #expect(try await late)
    }

    @Test("A read serves many requests and has the request id of none")
    func context() async throws {
        let test = Subject()
        let isKnown = try await RequestContext.$current.withValue(RequestContext(id: 1)) {
            try await test.knows("AKIANEW")
        }
        #expect(!isKnown && test.store.reads == 1)
        #expect(test.store.context == nil)
    }

    @Test("Users of keys have names and can be grantees; users of the settings take precedence")
    func users() async throws {
        let test = Subject()
        test.store.add("AKIANEW", user: "carol")
        test.store.add("AKIAALICE", user: "mallory")
        #expect(await test.directory.users().user(id: "carol-id")?.displayName == "carol")
        #expect(try await test.directory.credential(for: "AKIAALICE")?.owner == TestServer.alice)
        test.store.add("AKIADAVE", user: "dave")
        test.time.advance(milliseconds: 300)
        #expect(try await test.directory.latestUsers().user(id: "dave-id")?.displayName == "dave")
    }

    @Test("A key created at run time signs requests until it is deleted")
    func requests() async throws {
        let test = Subject()
        try await TestServer.run(credentials: test.directory) { server in
            let carol = server.as("AKIACAROL")
            let before = try await carol.send("PUT", "/carols")
            #expect(before.status == 403 && before.text.contains("<Code>InvalidAccessKeyId</Code>"))
            test.store.add("AKIACAROL", user: "carol")
            test.time.advance(milliseconds: 300)
            #expect(try await carol.send("PUT", "/carols").status == 200)
            #expect(try await carol.send("GET", "/src/o").status == 403)
            let list = try await carol.send("GET", "/").text
            #expect(list.contains("<ID>carol-id</ID><DisplayName>carol</DisplayName>"))
            #expect(list.contains("<Name>carols</Name>") && !list.contains("<Name>src</Name>"))
            // A second key belongs to the same user, who can be a grantee by id.
            test.store.add("AKIACAROL2", user: "carol")
            test.time.advance(milliseconds: 300)
            #expect(try await server.as("AKIACAROL2").send("HEAD", "/carols").status == 200)
            try await server.enableACLs(in: "src")
            let grant = try await server.send("PUT", "/src/o?acl", ["x-amz-grant-read": "id=carol-id"])
            #expect(grant.status == 200)
            #expect(try await carol.send("GET", "/src/o").status == 200)
            let shown = try await server.send("GET", "/src/o?acl").text
            #expect(shown.contains("<DisplayName>carol</DisplayName>"))
            test.store.remove("AKIACAROL")
            test.time.advance(milliseconds: 5_001)
            let after = try await carol.send("GET", "/src/o")
            #expect(after.status == 403 && after.text.contains("<Code>InvalidAccessKeyId</Code>"))
            #expect(after.text.contains("<AWSAccessKeyId>AKIACAROL</AWSAccessKeyId>"))
            #expect(try await server.as("AKIACAROL2").send("GET", "/src/o").status == 200)
            test.store.fail(.quorumUnavailable)
            test.time.advance(milliseconds: 5_001)
            let unknown = try await server.as("AKIACAROL2").send("GET", "/src/o")
            #expect(unknown.status == 503)
            #expect(try await server.send("GET", "/src/o").status == 200)
        }
    }
}

/// The access keys of a cluster, in memory.
final class MemoryKeys: Sendable {
    private struct State {
        var record = AccessKeysRecord()
        var reads = 0
        /// Of the last read.
        var context: RequestContext?
        var failure: ClusterError.Code?
        /// Blocks reads until fulfilled.
        var gate: AsyncPromise<Void>?
        var held: AsyncPromise<Void>?
    }

    private let state = Mutex(State())

    var reads: Int { self.state.withLock { $0.reads } }
    var context: RequestContext? { self.state.withLock { $0.context } }

    func add(_ id: String, user: String) {
        let account = String(repeating: "9", count: 10) + "\(10 + user.utf8.count)"
        let key = AccessKey(
            id: id,
            secret: SecretText(TestServer.secretText),
            user: KeyUser(id: "\(user)-id", name: user, account: account)
        )
        self.state.withLock { $0.record.keys.append(key) }
    }

    func remove(_ id: String) { self.state.withLock { $0.record.keys.removeAll { $0.id == id } } }

    func edit(_ edit: (inout AccessKeysRecord) -> Void) { self.state.withLock { edit(&$0.record) } }

    func fail(_ code: ClusterError.Code) { self.state.withLock { $0.failure = code } }

    /// Blocks reads that begin from now on.
    func hold() {
        self.state.withLock { state in
            state.gate = AsyncPromise()
            state.held = AsyncPromise()
        }
    }

    /// Returns when a read is blocked.
    func isHeld() async { await self.state.withLock { $0.held }?.value }

    func release() {
        self.state.withLock { state in
            defer { state.gate = nil }
            return state.gate
        }?.fulfil(())
    }

    func accessKeys() async throws(ClusterError) -> AccessKeysRecord {
        let (keys, failure, gate, held) = self.state.withLock { state in
            state.reads += 1
            state.context = RequestContext.current
            defer { state.held = nil }
            return (state.record, state.failure, state.gate, state.held)
        }
        held?.fulfil(())
        await gate?.value
        if let failure { throw ClusterError(failure, "read the access keys") }
        return keys
    }
}
