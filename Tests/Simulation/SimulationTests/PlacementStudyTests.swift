import Simulation
import TestSupport
import Testing

struct PlacementStudyTests {
    @Test("Ten nodes in ten zones are balanced, and a change moves the minimum")
    func ten() throws {
        let study = try PlacementStudy(nodes: 10, zones: 10)
        #expect(study.load.least == 76)
        #expect(study.load.most == 77)
        // As measured in docs/decisions/0008-placement.md.
        #expect(study.adding.moved == study.adding.least)
        #expect(study.removing.moved == study.removing.least)
        #expect(study.repair.receivers.least == 9)
        #expect(study.repair.senders.least >= 8)
    }

    @Test("With more nodes, each has fewer partitions and fewer take part in a repair", .slow)
    func forty() throws {
        let study = try PlacementStudy(nodes: 40, zones: 40)
        #expect(study.load.least == 19)
        #expect(study.load.most == 20)
        #expect(study.adding.moved == study.adding.least)
        #expect(study.repair.receivers.most <= 20)
        #expect(study.repair.busiest.most <= 2)
        #expect(study.fatalTriples < 0.03)
    }

    @Test("The busiest node determines the repair time")
    func seconds() throws {
        let study = try PlacementStudy(nodes: 10, zones: 10)
        let replicaBytes = 768.0 * 10 / Double(PlacementStudy.replicas)
        #expect(study.repairSeconds(bytesPerNode: 768, bytesPerSecond: 1) == study.repair.busiest.most * replicaBytes)
    }
}
