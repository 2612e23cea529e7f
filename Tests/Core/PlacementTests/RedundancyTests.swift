import Placement
import StoreModel
import Testing

/// What may fail, by the reports of the nodes (docs/protocol/redundancy.md).
struct RedundancyTests {
    /// A cluster with the code 4+2, all of whose nodes have just surveyed their shares.
    private struct Cluster {
        var layout: Layout
        let ids: [NodeID]
        var reports: [NodeID: RedundancyReport] = [:]

        /// One node in each of these zones.
        init(_ zones: String) throws {
            let nodes = zones.enumerated().map { index, zone in
                LayoutNode(
                    id: NodeID(high: 1, low: UInt64(index)),
                    name: "n\(index)",
                    zone: "\(zone)",
                    capacityBytes: 1 << 30,
                    address: ""
                )
            }
            let enable = MembershipChange.enable(.standard, isDefault: true)
            let joint = try enable.joint(after: LayoutPlan.first(nodes: nodes))
            self.layout = Layout(LayoutPlan.stable(after: joint))
            self.ids = nodes.map(\.id)
            var events = NodeEvents()
            events.incarnation = 1
            for id in self.ids { self.reports[id] = RedundancyReport(events) }
            self.survey()
        }

        var redundancy: Redundancy { Redundancy(self.layout, reports: self.reports) }

        subscript(index: Int) -> RedundancyReport? {
            get { self.reports[self.ids[index]] }
            set { self.reports[self.ids[index]] = newValue }
        }

        /// Some nodes, by default all, end a round; node 0 finds these copysets.
        mutating func survey(on indices: [Int]? = nil, finding copysets: [Copyset] = []) {
            let redundancy = self.redundancy
            for index in indices ?? Array(self.ids.indices) {
                var survey = Survey(
                    epoch: self.layout.epoch,
                    nodes: self.reports.mapValues(\.events),
                    partitions: redundancy.share(of: self.ids[index])
                )
                for copyset in copysets where index == 0 {
                    survey.deficit.insert(copyset)
                    survey.deficit.missingCopies += 1
                }
                self[index]?.lastSurvey = survey
                if self.reports.count == self.ids.count { self[index]?.fullSurvey = survey }
            }
        }

        mutating func restart(_ index: Int) {
            self[index]?.events.incarnation += 1
            self[index]?.lastSurvey = nil
        }

        func verdict(without indices: Int...) -> Redundancy.Verdict {
            self.redundancy.verdict(without: Set(indices.map { self.ids[$0] }))
        }

        /// A stripe with one chunk for each of these nodes.
        func stripe(on indices: Int...) -> Copyset {
            Copyset(needed: 4, among: indices.map { [self.ids[$0]] })
        }
    }

    @Test("After a loss nothing may fail, and nothing is counted, until every share is surveyed")
    func loss() throws {
        for isDisk in [true, false] {
            var cluster = try Cluster("ABC")
            #expect(cluster.verdict(without: 2) == .safe && cluster.redundancy.isCounted)
            if isDisk { cluster[1]?.events.diskLoss = 7 } else { cluster[1]?.events.damage = 7 }
            cluster.survey(on: [0, 1])
            #expect((0...2).allSatisfy { cluster.verdict(without: $0) == .unknown })
            #expect(!cluster.redundancy.isKnown && cluster.redundancy.deficit(of: cluster.ids[0]) == nil)
            #expect(FaultTolerance(cluster.redundancy).nodes == 0)
            cluster.survey(on: [2])
            #expect(FaultTolerance(cluster.redundancy).nodes == 1)
        }
    }

    @Test("Without a quorum no survey shows that nothing is lost")
    func noQuorum() throws {
        var cluster = try Cluster("ABC")
        #expect(cluster.redundancy.knowsAllLosses)
        for index in [1, 2] { cluster[index] = nil }
        cluster.survey(on: [0])
        #expect(cluster.redundancy.deficit.lostChunks == 0 && !cluster.redundancy.knowsAllLosses)
    }

    @Test("While a row is damaged no survey shows that nothing is lost")
    func damagedRow() throws {
        var cluster = try Cluster("ABC")
        cluster[0]?.damagedPartitions = [PartitionID.all[0]]
        #expect(!cluster.redundancy.knowsAllLosses)
    }

    @Test("Damage that is replaced needs no new survey")
    func replacedDamage() throws {
        var cluster = try Cluster("ABC")
        cluster[1]?.events.damage = 7
        #expect(cluster.verdict(without: 0) == .unknown)
        cluster[1]?.events.damage = 0
        #expect(cluster.verdict(without: 0) == .safe)
    }

    @Test("A deficit names the nodes that may not stop, and outlasts the restart of all nodes")
    func deficit() throws {
        var cluster = try Cluster("ABC")
        cluster[1]?.events.diskLoss = 7
        cluster.survey(finding: [cluster.stripe(on: 0, 0, 1, 2, 2)])
        for _ in 0..<2 {
            #expect((0...2).map { cluster.verdict(without: $0) } == [.losesContent, .safe, .losesContent])
            #expect(cluster.redundancy.deficit(of: cluster.ids[0])?.missingCopies == 1)
            for index in 0...2 { cluster.restart(index) }
        }
    }

    @Test("A restart without a loss delays no stop of a single node, also after a round without it")
    func rollingRestart() throws {
        var cluster = try Cluster("AABBCC")
        cluster[3]?.events.diskLoss = 7
        cluster.survey()
        let stopped = cluster[5]
        cluster[5] = nil
        cluster.survey(finding: [cluster.stripe(on: 0, 1, 2, 3)])
        cluster[5] = stopped
        cluster.restart(5)
        #expect((0...5).allSatisfy { cluster.verdict(without: $0) == .safe })
        #expect(cluster.verdict(without: 0, 1) == .unknown, "Its incomplete writes are not known.")
        #expect(!cluster.redundancy.isCounted, "It may lack chunks.")
        #expect(FaultTolerance(cluster.redundancy).zones.allSatisfy { $0.isUnknown })
    }

    @Test("Content that is lost already blocks no stop")
    func lostContent() throws {
        var cluster = try Cluster("ABC")
        cluster.survey(finding: [cluster.stripe(on: 0, 1, 2), Copyset(needed: 1, among: [])])
        #expect(FaultTolerance(cluster.redundancy).nodes == 1)
    }

    @Test("A write that breaks the limit of a zone withdraws its promise until surveys follow it")
    func incompleteWrite() throws {
        var cluster = try Cluster("AABBCC")
        cluster[4]?.events.incompleteWrite = 1
        let write = cluster.stripe(on: 0, 0, 1, 2, 3, 4)
        cluster[4]?.writes = [write: 1]
        cluster.survey(on: [0, 1, 2, 3, 4])
        let tolerance = FaultTolerance(cluster.redundancy)
        #expect(tolerance.nodes == 1 && tolerance.zones.map(\.isTolerated) == [false, true, true])
        cluster.survey(on: [5])
        #expect(cluster.verdict(without: 0, 1) == .safe)
    }

    @Test("With a node down, a second one of its zone needs a survey without the first")
    func secondNode() throws {
        var cluster = try Cluster("AABBCC")
        cluster[5] = nil
        #expect(cluster.verdict(without: 4) == .unknown)
        cluster.survey()
        #expect(cluster.verdict(without: 4) == .safe)
        guard case .losesQuorum = cluster.verdict(without: 0) else {
            Issue.record("Two zones are a majority.")
            return
        }
    }

    @Test("The removal of a node ends the surveys that have counted on it")
    func removal() throws {
        var cluster = try Cluster("ABCD")
        let joint = try MembershipChange.remove(cluster.ids[3]).joint(after: cluster.layout.record)
        cluster.layout = Layout(joint)
        #expect(cluster.redundancy.isKnown)
        cluster.layout = Layout(LayoutPlan.stable(after: joint))
        #expect(!cluster.redundancy.isKnown)
    }

    @Test("A replica that is full or has a damaged row counts for no quorum")
    func impairedReplicas() throws {
        var cluster = try Cluster("ABC")
        cluster[2]?.isFull = true
        #expect(cluster.verdict(without: 0) == .needsImpaired([cluster.ids[2]]))
        #expect(cluster.verdict(without: 2) == .safe)
        for index in 0...1 { cluster[index]?.isFull = true }
        #expect(cluster.verdict(without: 0) == .safe, "Writes are refused already.")
        cluster[2]?.lacksRows = true
        #expect(cluster.verdict(without: 0) == .needsImpaired([cluster.ids[2]]))

        cluster = try Cluster("ABC")
        cluster[1]?.damagedPartitions = [PartitionID(index: 3)]
        #expect((0...2).map { cluster.verdict(without: $0) == .safe } == [false, true, false])
    }

    @Test("Each partition is in one share, and in none of a node that lacks rows or is older")
    func shares() throws {
        var cluster = try Cluster("ABCD")
        cluster[0]?.lacksRows = true
        cluster[1] = .ofOlderRelease
        let counts = cluster.ids.map { cluster.redundancy.share(of: $0).count }
        #expect(counts[0] + counts[1] == 0 && counts[2] + counts[3] == Limit.partitions)
    }

    @Test("Beyond their bound copysets stand for content on any node")
    func tooManyCopysets() throws {
        var cluster = try Cluster("ABC")
        cluster.survey(
            finding: (0...UInt64(Copyset.countMax)).map {
                Copyset(needed: 1, among: [cluster.ids + [NodeID(high: 2, low: $0)]])
            }
        )
        #expect(cluster.verdict(without: 0) == .losesContent)
        let report = try #require(cluster[0])
        #expect(try RedundancyReport(decoding: report.encoded) == report)
    }

    @Test("While a disk is being scanned nothing is known, although all surveys are current")
    func scanning() throws {
        var cluster = try Cluster("abc")
        cluster[1]?.isScanning = true
        cluster.survey()
        let redundancy = cluster.redundancy
        #expect(!redundancy.knowsAllLosses && redundancy.deficit(of: cluster.ids[0]) == nil)
        #expect(cluster.ids.allSatisfy { redundancy.verdict(without: [$0]) == .unknown })
    }

    @Test("While a disk hangs, only its own node may fail")
    func stalled() throws {
        var cluster = try Cluster("abc")
        cluster[0]?.isStalled = true
        #expect(cluster.redundancy.verdict(without: [cluster.ids[0]]) == .safe)
        let verdict = cluster.redundancy.verdict(without: [cluster.ids[2]])
        #expect(verdict == .needsStalled([cluster.ids[0]]))
    }

    @Test("A node may fail only if two others take chunks", arguments: ["abc", "abcd"])
    func withoutRoom(zones: String) throws {
        var cluster = try Cluster(zones)
        cluster[0]?.takesNoChunks = true
        #expect(cluster.redundancy.verdict(without: [cluster.ids[0]]) == .safe)
        let verdict = cluster.redundancy.verdict(without: [cluster.ids[2]])
        #expect(verdict == (zones.count == 3 ? .losesWrites([cluster.ids[0]]) : .safe))
    }
}
