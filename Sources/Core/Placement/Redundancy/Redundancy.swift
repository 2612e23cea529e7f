package import StoreModel

/// The one answer to "what may fail now?", for status, may-stop, the console and the metrics; pure.
///
/// Problem: the layout says where content should be, not where it is. Idea: repair rounds survey where the incomplete
/// content is, and each survey names the events that it has seen. Invariant: a failure counts as safe only if, in every
/// partition, a survey that follows all known losses shows that it leaves readable whatever is readable now.
///
/// Every write survives the loss of any single node. So with all nodes up, a survey answers for single nodes until the
/// next loss, also across restarts. For several nodes the incomplete writes count as well, which coordinators know only
/// in memory. Source: docs/protocol/redundancy.md.
package struct Redundancy: Sendable {
    /// Whether some further nodes may fail.
    package enum Verdict: Hashable, Sendable {
        case safe
        /// No survey follows the last event yet, or a disk is being scanned.
        case unknown
        /// The number of partitions that would lose their quorum.
        case losesQuorum(partitions: Int)
        /// A quorum would depend on these nodes, which are full or have damaged rows; sorted.
        case needsImpaired([NodeID])
        /// Some content would be unreadable.
        case losesContent
        /// These nodes have a disk that hangs, so what they can read or write is uncertain; sorted.
        case needsStalled([NodeID])
        /// All stays readable, but writes would need these nodes, which take no chunks; sorted.
        case losesWrites([NodeID])
    }

    package let layout: Layout
    /// The reports of the members that respond.
    package let reports: [NodeID: RedundancyReport]
    package let up: Set<NodeID>
    /// Whether the surveys answer for a single node.
    package private(set) var isKnown = false
    /// Whether all surveys were made by the present nodes, so that they answer for any nodes.
    package private(set) var isCurrent = false
    /// The sum of the surveys that are in force; it is incomplete unless ``isKnown``.
    package private(set) var deficit = Deficit()
    /// The deficit in the share of each node whose survey is in force.
    private var deficits: [NodeID: Deficit] = [:]

    package init(_ layout: Layout, reports: [NodeID: RedundancyReport]) {
        let members = Set(layout.members)
        self.layout = layout
        self.reports = reports.filter { members.contains($0.key) }
        self.up = Set(self.reports.keys)

        var current: Set<PartitionID> = []
        var lasting: Set<PartitionID> = []
        for (node, report) in self.reports {
            if let survey = report.lastSurvey, self.isCurrent(survey) {
                current.formUnion(survey.partitions)
                self.deficits[node] = survey.deficit
            } else if let survey = report.fullSurvey, self.up == members, members.isSuperset(of: survey.nodes.keys),
                self.followsLosses(survey)
            {
                lasting.formUnion(survey.partitions)
                self.deficits[node] = survey.deficit
            }
        }
        // Queues know of later writes than surveys, and both may have counted the same copy.
        let overdue = self.reports.mapValues { Int($0.overdueCopies) }
        if overdue.values.reduce(0, +) > self.deficits.values.reduce(0, { $0 + $1.missingCopies }) {
            for (node, count) in overdue {
                self.deficits[node, default: Deficit()].missingCopies = count
            }
        }
        for deficit in self.deficits.values { self.deficit.add(deficit) }
        let wanted = PartitionID.all.filter { $0 != .system && self.hasQuorum($0, on: self.up) }
        // A cluster that has never lost a chunk or a node needs no survey.
        let isIntact = self.up.count == layout.record.nodes.count && self.followsLosses(nil)
        // A survey takes the chunks of unscanned volumes for missing, and perhaps for lost.
        guard !self.isScanning else { return }
        self.isCurrent = current.isSuperset(of: wanted)
        self.isKnown = isIntact || current.union(lasting).isSuperset(of: wanted)
        assert(self.isKnown || !self.isCurrent, "Current surveys answer for a single node, too.")
    }

    // MARK: - Surveys

    /// Whether a responding node has volumes that it has not scanned yet; then nothing is known.
    ///
    /// Check it *before* asking the indexes for chunks, since a scan may end in between.
    package var isScanning: Bool { self.reports.values.contains(where: \.isScanning) }

    /// Whether a survey has begun after all losses of the responding nodes; nil has seen none.
    package func followsLosses(_ survey: Survey?) -> Bool {
        self.reports.allSatisfy { node, report in
            let seen = survey?.nodes[node] ?? NodeEvents()
            return seen.diskLoss >= report.events.diskLoss && seen.damage >= report.events.damage
        }
    }

    /// Whether a survey was made under this layout, with these processes, after all their losses.
    package func isCurrent(_ survey: Survey) -> Bool {
        survey.epoch == self.layout.epoch && self.followsLosses(survey)
            && survey.nodes.mapValues(\.incarnation) == self.reports.mapValues(\.events.incarnation)
    }

    /// The last incomplete write of a node that the last surveys of all nodes have followed.
    package func surveyedWrites(of node: NodeID) -> UInt64 {
        let incarnation = self.reports[node]?.events.incarnation
        return self.reports.values.filter { $0.events.incarnation > 0 }.map {
            $0.lastSurvey?.incompleteWrite(of: node, incarnation: incarnation) ?? 0
        }.min() ?? 0
    }

    /// Whether a node has given up the repair of a write that has come after a survey.
    package func hasDroppedWrite(after survey: Survey?) -> Bool {
        self.reports.contains { node, report in
            report.events.droppedWrite > survey?.incompleteWrite(of: node, incarnation: report.events.incarnation) ?? 0
        }
    }

    /// The partitions whose repair and lifecycle rules are a node's share of the work.
    ///
    /// They are those with a quorum in which it is the first replica that responds and has its rows, or the first that
    /// responds if none has.
    package func share(of node: NodeID) -> Set<PartitionID> {
        Set(
            PartitionID.all.filter { partition in
                // A replica that is joining the partition may lack rows.
                let up = self.layout.quorumSets(of: partition)[0].filter(self.up.contains)
                let first = up.first { self.reports[$0]?.canTakeShare == true } ?? up.first
                return first == node && partition != .system && self.hasQuorum(partition, on: self.up)
            }
        )
    }

    /// Whether the counts of ``deficit`` may be shown: not if a survey may still find the first missing copy, which a
    /// restarted node lacks or a write has left out.
    package var isCounted: Bool {
        guard self.isKnown, self.deficit.missingCopies == 0 else { return self.isKnown }
        return self.isCurrent && self.reports.allSatisfy { $1.events.droppedWrite <= self.surveyedWrites(of: $0) }
    }

    /// Whether ``deficit`` has all lost content: no survey covers a partition without a quorum, or a damaged row.
    package var knowsAllLosses: Bool {
        self.isKnown && PartitionID.all.allSatisfy { self.hasQuorum($0, on: self.up) }
            && self.reports.values.allSatisfy(\.damagedPartitions.isEmpty)
    }

    /// The deficit in the share of one node; nil unless ``isCounted``.
    package func deficit(of node: NodeID) -> Deficit? {
        self.isCounted ? self.deficits[node] ?? Deficit() : nil
    }

    // MARK: - Failures

    /// Whether all that is available now stays so if these nodes fail, too.
    package func verdict(without failing: Set<NodeID>) -> Verdict {
        let rest = self.up.subtracting(failing)
        guard rest != self.up else { return .safe }
        let partitions = PartitionID.all.count {
            self.hasQuorum($0, on: self.up) && !self.hasQuorum($0, on: rest)
        }
        guard partitions == 0 else { return .losesQuorum(partitions: partitions) }
        let impaired = self.impaired(neededBy: rest)
        guard impaired.isEmpty else { return .needsImpaired(impaired.sorted()) }

        let stalled = rest.filter { self.reports[$0]?.isStalled == true }
        guard stalled.isEmpty else { return .needsStalled(stalled.sorted()) }

        let isSingle = rest.count == self.layout.members.count - 1
        let copysets = self.completeStripes + self.deficit.copysets + (isSingle ? [] : self.incompleteWrites)
        guard !copysets.contains(where: { $0.isLost(from: self.up, to: rest) }) else { return .losesContent }
        guard isSingle ? self.isKnown : self.isCurrent else { return .unknown }
        // Handoffs let any nodes with room stand in for the primary replicas.
        let refusing = rest.filter { self.reports[$0]?.takesNoChunks == true }
        let needed = StorageClass.standard.writeQuorum
        let isWritable = self.reports.values.count { !$0.takesNoChunks } >= needed
        guard isWritable, !refusing.isEmpty, rest.count - refusing.count < needed else { return .safe }
        return .losesWrites(refusing.sorted())
    }

    private func hasQuorum(_ partition: PartitionID, on nodes: Set<NodeID>) -> Bool {
        self.layout.quorumSets(of: partition).allSatisfy {
            $0.count(where: nodes.contains) > $0.count / 2
        }
    }

    /// The impaired replicas that the `rest` of the nodes would need for a quorum.
    ///
    /// A full replica counts for no write, and for no read if it lacks rows, since it refuses read repair. A damaged
    /// row counts for nothing.
    private func impaired(neededBy rest: Set<NodeID>) -> Set<NodeID> {
        let full = Set(self.reports.filter(\.value.isFull).keys)
        let behind = full.filter { self.reports[$0]?.lacksRows == true }
        var needed: Set<NodeID> = []
        func require(_ partition: PartitionID, without impaired: Set<NodeID>) {
            guard !impaired.isEmpty, self.hasQuorum(partition, on: self.up.subtracting(impaired)),
                !self.hasQuorum(partition, on: rest.subtracting(impaired))
            else { return }
            needed.formUnion(self.layout.replicaSet(of: partition).filter(impaired.contains))
        }
        for partition in PartitionID.all where partition != .system {
            require(partition, without: full)
            require(partition, without: behind)
        }
        for (node, report) in self.reports {
            for partition in report.damagedPartitions { require(partition, without: [node]) }
        }
        return needed
    }

    /// Where complete stripes are, by the present and by the former lists of each code.
    private var completeStripes: [Copyset] {
        let nodes = self.layout.record.nodes
        return self.layout.record.codes.flatMap { sets in
            (sets.lists + (sets.old ?? [])).map { list in
                Copyset(needed: sets.code.data, among: list.map { [nodes[Int($0)].id] })
            }
        }
    }

    /// Where the incomplete writes are that some survey has not seen.
    private var incompleteWrites: [Copyset] {
        self.reports.flatMap { node, report in
            let surveyed = self.surveyedWrites(of: node)
            return report.writes.filter { $0.value > surveyed }.keys
        }
    }
}

extension FaultTolerance {
    /// The further failures that are known to be safe; any other counts as not tolerated.
    package init(_ redundancy: Redundancy) {
        self.init(of: redundancy.layout, up: redundancy.up)
        guard self.nodes >= 0 else { return }
        assert(self.nodes <= 1, "Three replicas tolerate one failure, so single nodes suffice.")
        if self.nodes > 0 {
            let verdicts = redundancy.up.map { redundancy.verdict(without: [$0]) }
            if verdicts.contains(where: { $0 != .safe }) { self.nodes = 0 }
        }
        self.zones = self.zones.map { zone in
            let nodes = redundancy.layout.record.nodes.filter { $0.zone == zone.name }
            let verdict = redundancy.verdict(without: Set(nodes.map(\.id)))
            return Zone(
                name: zone.name,
                isTolerated: zone.isTolerated && verdict == .safe,
                isUnknown: zone.isTolerated && verdict == .unknown
            )
        }
    }
}

extension Survey {
    /// The last incomplete write of a node that this survey has followed; 0 if it has seen another incarnation.
    fileprivate func incompleteWrite(of node: NodeID, incarnation: UInt32?) -> UInt64 {
        self.nodes[node].map { $0.incarnation == incarnation ? $0.incompleteWrite : 0 } ?? 0
    }
}
