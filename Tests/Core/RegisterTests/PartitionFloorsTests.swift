import Register
import StoreModel
import Testing

/// The floors and rows that replicas exchange when a partition migrates.
struct PartitionFloorsTests {
    @Test("Merging floors takes the higher of each, and does not make them complete")
    func merge() {
        var floors = PartitionFloors(objects: ballot(5), manifests: ballot(1), isComplete: false)
        floors.merge(PartitionFloors(objects: ballot(3), manifests: ballot(4)))
        #expect(floors.objects == ballot(5) && floors.manifests == ballot(4))
        #expect(!floors.isComplete)
        let merged = floors
        floors.merge(merged)
        #expect(floors == merged, "A repeated message changes nothing.")
    }

    @Test("A new replica without the floor accepts only a ballot that it has promised")
    func awaitFloor() {
        var row = AcceptorRow()
        #expect(row.mustAwaitFloor(ballot(5)))
        #expect(row.prepare(ballot(5), floor: .zero) == .promised(accepted: .zero, value: nil))
        #expect(!row.mustAwaitFloor(ballot(5)) && row.mustAwaitFloor(ballot(6)))
        let rules = AcceptorRules()
        #expect(row.accept(ballot(5), value([1]), generation: 0, rules: rules) == .accepted)
        #expect(!row.mustAwaitFloor(ballot(6)), "A row with a value knows its own promises.")
    }

    @Test("A row migrates with or without its value; a corrupt one is reported, not absent")
    func heldRow() throws {
        var row = AcceptorRow()
        #expect(ReplicaRow(row, withValue: true) == .row(promised: .zero, accepted: .zero, value: nil))
        _ = row.accept(ballot(5), value([1]), generation: 0, rules: AcceptorRules())
        let whole = ReplicaRow(row, withValue: true)
        #expect(whole == .row(promised: ballot(5), accepted: ballot(5), value: value([1])))
        let bare = ReplicaRow(row, withValue: false)
        #expect(bare == .row(promised: ballot(5), accepted: ballot(5), value: nil))
        #expect(ReplicaRow(nil, withValue: true) == .damaged)
        for held in [whole, bare, .damaged] {
            #expect(try ReplicaRow(decoding: held.encoded) == held)
            #expect(throws: RecordError.self) {
                try ReplicaRow(decoding: Array(held.encoded.dropLast()))
            }
        }
    }
}
