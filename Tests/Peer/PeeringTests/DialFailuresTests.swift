import StoreModel
import Testing

@testable import Peering

struct DialFailuresTests {
    private let address = PeerAddress(host: "10.0.0.2", port: 7_332)

    @Test("A failure that repeats is logged more and more rarely")
    func rarer() {
        var failures = DialFailures()
        let logged = (1...20).filter { _ in
            DialFailures.isLogged(failures.count(self.address, nil, "silent"))
        }
        #expect(logged == [1, 2, 4, 8, 16])
    }

    @Test("Another reason, another expected node, and a failure after a success are counted anew")
    func news() {
        var failures = DialFailures()
        for _ in 0..<3 { _ = failures.count(self.address, nil, "silent") }
        #expect(failures.count(self.address, NodeID(high: 1, low: 2), "silent") == 1)
        #expect(failures.count(self.address, nil, "wrong secret") == 1)
        for _ in 0..<3 { _ = failures.count(self.address, nil, "wrong secret") }
        failures.reset(self.address, expected: nil)
        #expect(failures.count(self.address, nil, "wrong secret") == 1)
    }

    @Test("The failures of the addresses that were dialed last are kept, up to a bound")
    func bounded() {
        var failures = DialFailures()
        for port in 1...DialFailures.targetsMax {
            _ = failures.count(PeerAddress(host: "10.0.0.2", port: port), nil, "silent")
        }
        #expect(failures.count(PeerAddress(host: "10.0.0.2", port: 1), nil, "silent") == 2)
        _ = failures.count(PeerAddress(host: "10.0.0.3", port: 1), nil, "silent")
        #expect(failures.count(PeerAddress(host: "10.0.0.2", port: 1), nil, "silent") == 3)
        #expect(failures.count(PeerAddress(host: "10.0.0.2", port: 2), nil, "silent") == 1)
    }
}
