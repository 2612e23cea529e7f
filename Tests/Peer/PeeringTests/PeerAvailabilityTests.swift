import StoreModel
import Testing

@testable import Peering

struct PeerAvailabilityTests {
    private let node = NodeID(high: 1, low: 2)

    @Test("A node is up from its first connection to the end of its last")
    func upAndDown() {
        var availability = PeerAvailability()
        let changes = [
            availability.connected(self.node), availability.connected(self.node), availability.disconnected(self.node),
            availability.disconnected(self.node), availability.connected(self.node),
        ]
        #expect(changes == [true, false, false, true, true])
        #expect(availability.count == 1)
    }

    @Test("An unreachable node is reported once, until it has been up")
    func unreachable() {
        var availability = PeerAvailability()
        let first = (0..<3).map { _ in availability.notConnected(self.node) }
        #expect(first == [true, false, false])
        // No news while another connection is open, nor after the end of the last one was.
        _ = availability.connected(self.node)
        let isNewsWhileUp = availability.notConnected(self.node)
        _ = availability.disconnected(self.node)
        let isNewsAfterwards = availability.notConnected(self.node)
        #expect([isNewsWhileUp, isNewsAfterwards] == [false, false])
    }
}
