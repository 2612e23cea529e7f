import Dispatch
import NIOCore
import NIOPosix
import Platform
import Synchronization
import Testing

struct HostNamesTests {
    /// A name server whose answers wait for `gate`, except for the name `quick`.
    private final class Server: Sendable {
        let gate = DispatchSemaphore(value: 0)
        let answer = Mutex(["10.0.0.1"])
        let lookUps = Atomic(0)

        func lookUp(_ host: String) -> [String] {
            guard host != "quick" else { return ["10.0.0.9"] }
            self.lookUps.add(1, ordering: .relaxed)
            self.gate.wait()
            return self.answer.withLock { $0 }
        }
    }

    private let loop = MultiThreadedEventLoopGroup.singleton.any()

    @Test("A name that hangs has one look-up, keeps its last address, and delays no other name")
    func silence() async throws {
        let server = Server()
        let names = HostNames(lookUp: server.lookUp)
        names.restore(["peer": ["10.0.0.2"]])
        for _ in 0..<3 { #expect(try await names.addresses(of: "peer", on: self.loop).get() == ["10.0.0.2"]) }
        #expect(try await names.addresses(of: "quick", on: self.loop).get() == ["10.0.0.9"])
        let joined = names.resolve("peer", on: self.loop)
        server.gate.signal()
        #expect(try await joined.get() == ["10.0.0.1"])
        #expect(server.lookUps.load(ordering: .relaxed) == 1)
        #expect(names.known["peer"] == ["10.0.0.1"])
    }

    @Test("A look-up that fails is named, and leaves the last address")
    func failure() async throws {
        let server = Server()
        let names = HostNames(lookUp: server.lookUp)
        names.restore(["peer": ["10.0.0.2"]])
        server.answer.withLock { $0 = [] }
        server.gate.signal()
        #expect(try await names.resolve("peer", on: self.loop).get().isEmpty)
        #expect(names.troubled == ["peer"] && names.known == ["peer": ["10.0.0.2"]])
    }

    @Test("The system resolves localhost")
    func system() async throws {
        #expect(try await HostNames.shared.resolve("localhost", on: self.loop).get().contains("127.0.0.1"))
    }
}
