import CommandSupport
import Foundation
import Placement
import StoreModel
import TestSupport
import Testing

@testable import Administration
@testable import NodeSettings

struct RolloutTests {
    private let nodes = (1...3).map {
        LayoutNode(id: NodeID(high: 1, low: $0), name: "n\($0)", zone: "z", capacityBytes: 1 << 30, address: "")
    }

    @Test("A node waits for members that do not reach it, and for those that only others reach")
    func reachability() {
        let ids = self.nodes.map { "\($0.id)" }
        func unconnected(_ replies: [NodeID: [String]?]) -> [String] {
            ReachabilityCheck.unconnected(of: Array(self.nodes[1...]), own: self.nodes[0].id, replies: replies)
        }
        let (second, third) = (self.nodes[1].id, self.nodes[2].id)
        #expect(unconnected([second: ids, third: ids]) == [])
        #expect(unconnected([second: ids, third: Array(ids[1...])]) == ["n3"])
        #expect(unconnected([second: ids]) == ["n3"])
        #expect(unconnected([second: Array(ids[...1])]) == [], "The third one is down.")
        #expect(unconnected([second: ids, third: nil]) == [], "It runs an older release.")
    }

    @Test("A node may stop unless that costs a quorum while another one is away")
    func mayStop() throws {
        func mayStop(of count: Int, _ others: [StopClaim.Intent], orAll: Bool = false) throws -> Bool {
            let layout = Layout(try LayoutPlan.first(nodes: Array(self.nodes[..<count])))
            let replies = zip(self.nodes[1...], others).map {
                ($0.id, StopClaim.Report?(.init(isReady: true, intent: $1)))
            }
            return StopReport(
                of: self.nodes[0].id,
                by: Redundancy(layout, reports: self.reports(of: others.count + 1)),
                replies: Dictionary(uniqueKeysWithValues: replies),
                orAll: orAll
            ).mayStop
        }
        #expect(try mayStop(of: 3, [.staying, .waiting]))
        #expect(try !mayStop(of: 3, [.staying]))
        #expect(try !mayStop(of: 3, [.staying, .claiming], orAll: true))
        #expect(try !mayStop(of: 3, [.claiming, .claiming]))
        #expect(try mayStop(of: 3, [.waiting, .claiming], orAll: true))
        #expect(try mayStop(of: 3, []), "There is no quorum to lose.")
        #expect(try mayStop(of: 1, []) && mayStop(of: 2, [.staying]))
    }

    @Test("A node may stop beside nodes of 0.2.0, with the warning that their losses are unknown")
    func mayStopBesideOlderRelease() throws {
        let report = StopReport(
            of: self.nodes[0].id,
            by: Redundancy(Layout(try LayoutPlan.first(nodes: self.nodes)), reports: self.reports(of: 3)),
            replies: [self.nodes[1].id: .init(isReady: true, intent: .staying), self.nodes[2].id: .none],
            orAll: false
        )
        #expect(report.mayStop && report.warning?.hasSuffix("lack content: n3") == true)
    }

    /// The reports of the first nodes, none of which has ever lost a chunk.
    private func reports(of count: Int) -> [NodeID: RedundancyReport] {
        Dictionary(uniqueKeysWithValues: self.nodes[..<count].map { ($0.id, .ofOlderRelease) })
    }

    @Test("While a loss is checked only a small cluster, or all nodes together, stop, with a warning")
    func mayStopAfterLoss() throws {
        func report(of count: Int, _ intent: StopClaim.Intent, orAll: Bool = false) throws -> StopReport {
            var reports = self.reports(of: count)
            reports[self.nodes[0].id]?.events.diskLoss = 1
            let others = self.nodes[1..<count].map {
                ($0.id, StopClaim.Report?(.init(isReady: true, intent: intent)))
            }
            return StopReport(
                of: self.nodes[0].id,
                by: Redundancy(Layout(try LayoutPlan.first(nodes: Array(self.nodes[..<count]))), reports: reports),
                replies: Dictionary(uniqueKeysWithValues: others),
                orAll: orAll
            )
        }
        #expect(try report(of: 3, .staying, orAll: true).reason?.hasSuffix("unknown, checking") == true)
        for allowed in [
            try report(of: 3, .waiting, orAll: true), try report(of: 2, .staying), try report(of: 1, .staying),
        ] {
            #expect(allowed.mayStop && allowed.warning != nil)
        }
    }

    @Test("The variables of Services are ignored, and no setting has such a name")
    func serviceLinks() throws {
        let names = [
            "PORT", "SERVICE_HOST", "SERVICE_PORT", "SERVICE_PORT_S3", "PORT_7330_TCP", "0_PORT_7332_TCP_ADDR",
            "ADMIN_PORT",
        ]
        let environment = Dictionary(uniqueKeysWithValues: names.map { ("TRIOLET_" + $0, "1") })
        _ = try NodeConfiguration.load(environment: environment)
        #expect(!Setting.all.map(\.variable).contains(where: Kubernetes.isServiceLink))
    }

    @Test(
        "A memory limit lowers the defaults as documented, but no given setting",
        arguments: [(256, 21), (512, 58), (1_024, 148), (2_048, 404), (2_500, 512)]
    )
    func budget(mebibytes: UInt64, requests: Int) throws {
        let limit = mebibytes << 20
        #expect(try NodeConfiguration.load(environment: [:], memoryLimit: limit).s3.requestsMax == requests)
        let given = try NodeConfiguration.load(flags: ["--s3-requests", "900"], environment: [:], memoryLimit: limit)
        #expect(given.s3.requestsMax == 900)
    }

    @Test(
        "The limit is the lowest one of the control group and those above it, in both versions",
        arguments: [
            ("0::/a/b\n", ["a/b/memory.max": "max", "a/memory.max": "700", "memory.max": "900"], 700),
            ("0::/\n", ["memory.max": "max"], nil),
            ("4:memory:/pods/p\n0::/\n", ["memory/memory.limit_in_bytes": "500"], 500),
            ("4:memory:/\n", ["memory/memory.limit_in_bytes": "9223372036854771712"], nil),
        ] as [(String, [String: String], UInt64?)]
    )
    func controlGroup(groups: String, files: [String: String], limit: UInt64?) throws {
        let root = try TemporaryDirectory()
        for (path, text) in files.map({ ("sys/fs/cgroup/" + $0, $1 + "\n") }) + [("proc/self/cgroup", groups)] {
            let file = URL(fileURLWithPath: root.path + "/" + path)
            try FileManager.default.createDirectory(
                at: file.deletingLastPathComponent(),
                withIntermediateDirectories: true
            )
            try text.write(to: file, atomically: false, encoding: .utf8)
        }
        #expect(MemoryBudget.limitOfControlGroup(root: root.path) == limit)
    }
}
