import TestSupport
import Testing

@testable import S3Gateway

@Suite(.sockets)
struct RequestSlotsTests {
    /// Takes as many slots as a user gets.
    private func takeAll(_ slots: RequestSlots, for user: String) -> Int {
        var count = 0
        while slots.take(for: user) { count += 1 }
        return count
    }

    @Test("One user gets three quarters of all slots, and each further user finds some")
    func shares() {
        let slots = RequestSlots(count: 512)
        #expect(self.takeAll(slots, for: "a") == 384)
        #expect(self.takeAll(slots, for: "b") == 96)
        #expect(self.takeAll(slots, for: "c") == 24)
        #expect(self.takeAll(slots, for: "d") == 6)
        #expect(!slots.take(for: "a"))
        for _ in 0..<384 { slots.release(for: "a") }
        #expect(slots.take(for: "b"))
    }

    @Test("Slots are limited, and all are returned", arguments: 1...8)
    func bound(count: Int) {
        let slots = RequestSlots(count: count)
        let users = (0..<2 * count).map(String.init)
        for _ in 0..<2 {
            let taken = users.map { self.takeAll(slots, for: $0) }
            #expect(taken[0] > 0)
            #expect(taken.reduce(0, +) == count)
            for (user, count) in zip(users, taken) {
                for _ in 0..<count { slots.release(for: user) }
            }
        }
    }

    @Test("A user at its limit gets 503 SlowDown, while others are served")
    func server() async throws {
        var settings = S3Settings()
        settings.requestsMax = 8
        settings.keepAliveDelay = .seconds(30)
        try await TestServer.run(settings) { server in
            await server.store.inject(MemoryStore.Faults(copyDelay: .untilReleased))
            try await withThrowingTaskGroup(of: Int.self) { group in
                for number in 0..<6 {
                    group.addTask { try await server.copy("src/o", "/dst/\(number)").status }
                }
                try await server.store.waitForCopies(6)
                let refused = try await server.send("GET", "/src/o")
                #expect(refused.status == 503 && refused.code == "SlowDown")
                #expect(try await server.as("AKIAALICE").send("GET", "/").status == 200)
                await server.store.releaseCopies()
                for try await status in group { #expect(status == 200) }
            }
            #expect(try await server.send("GET", "/src/o").status == 200)
        }
    }
}
