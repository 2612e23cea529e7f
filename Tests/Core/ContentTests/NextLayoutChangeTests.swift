import Content
import Register
import StoreModel
import Testing

struct NextLayoutChangeTests {
    private static func layout(epoch: UInt64) -> LayoutRecord {
        let node = LayoutNode(id: NodeID(high: 0, low: 1), name: "n1", zone: "a", capacityBytes: 1, address: "n1:7332")
        return LayoutRecord(
            epoch: epoch,
            nodes: [node],
            replicaSets: Array(repeating: [0], count: Limit.partitions),
            systemSet: [0]
        )
    }

    private static func value(epoch: UInt64) -> RegisterValue {
        .after(nil, body: Self.layout(epoch: epoch).encoded)
    }

    @Test("A layout replaces only older ones: the first one chosen for an epoch stays")
    func epochs() throws {
        let change = NextLayoutChange(Self.layout(epoch: 5))
        for found in [nil, Self.value(epoch: 3), Self.value(epoch: 4)] {
            let next = written(try change.apply(to: found, ballot: ballot(1)))
            #expect(next?.body == Self.layout(epoch: 5).encoded)
            #expect(next?.outcome.epoch == 5)
        }
        for epoch: UInt64 in [5, 6] {
            let decision = try change.apply(to: Self.value(epoch: epoch), ballot: ballot(1))
            #expect(kept(decision)?.epoch == epoch)
        }
    }

    @Test("A corrupt layout is refused, not replaced")
    func damaged() {
        let damaged = RegisterValue.after(nil, body: [9])
        #expect(throws: RecordError.unsupportedVersion(9)) {
            try NextLayoutChange(Self.layout(epoch: 5)).apply(to: damaged, ballot: ballot(1))
        }
    }
}
