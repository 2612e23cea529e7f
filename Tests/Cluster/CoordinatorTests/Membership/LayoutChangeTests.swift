import Coordinator
import Membership
import ObjectStore
import PeerProtocol
import Placement
import Register
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import TestSupport
import Testing

@testable import ClusterSupport

/// Nodes are added, removed and replaced while the cluster serves.
@Suite(.slow)
struct LayoutChangeTests {
    private static let count = 15

    /// Objects with inline content, some of them overwritten, some deleted again.
    private static func fill(_ cluster: TestCluster) async throws {
        for number in 0..<Self.count {
            let name = object("k\(number)")
            try await cluster[number].put(name, content(100, seed: UInt64(number)))
            if number % 5 == 1 {
                try await cluster[number + 1].put(name, content(50, seed: UInt64(number + 1_000)))
            }
            if number % 5 == 2 { try await cluster[number + 1].delete(name) }
        }
    }

    private static func check(_ cluster: TestCluster, through index: Int) async throws {
        for number in 0..<Self.count {
            let name = object("k\(number)")
            switch number % 5 {
            case 2:
                let found = await code { _ = try await cluster[index].get(name) }
                #expect(found == .objectNotFound)
            case 1:
                let found = try await cluster[index].get(name)
                #expect(found == content(50, seed: UInt64(number + 1_000)))
            default:
                let found = try await cluster[index].get(name)
                #expect(found == content(100, seed: UInt64(number)))
            }
        }
        let request = ListRequest(bucket: photos, limit: 1_000)
        let page = try await cluster[index].list(request)
        #expect(page.entries.count == Self.count - Self.count / 5)
    }

    private static func crash(_ index: Int, _ cluster: TestCluster) {
        cluster.nodes[index].machine.crash()
        cluster.network.crashed(cluster.nodes[index].storage.id)
    }

    private static func sums(_ cluster: TestCluster, _ indices: [Int]) async -> [[RowDigest]] {
        var sums: [[RowDigest]] = []
        for index in indices {
            if case .digests(let digests)? = await cluster.ask(index, .digests(nil)) {
                sums.append(digests)
            }
        }
        return sums
    }

    @Test("An empty node replaces one with a lost disk, and has all its rows then")
    func replace() throws {
        try TestCluster.run { cluster in
            try await Self.fill(cluster)
            let old = cluster.nodes[2].storage.id
            Self.crash(2, cluster)
            let machine = cluster.nodes[2].machine
            machine.disk.wipe()
            machine.engine.wipe()
            machine.restart()
            var cluster = try await cluster.adding(machine)
            await cluster.wait(.seconds(2))
            let new = cluster.nodes[3].storage
            #expect(new.id != old, "It has the same name and address, but is a new node.")
            #expect(new.layouts.layout?.index(of: new.id) == nil, "It knows the layout, and waits.")
            let layout = try await cluster[0].membership.changeLayout(.replace(old, by: new.description))
            #expect(layout.epoch == 3 && !layout.isJoint)
            await cluster.wait(.seconds(2))
            #expect(new.layouts.epoch == 3)
            cluster.nodes.remove(at: 2)
            let sums = await Self.sums(cluster, [0, 1, 2])
            #expect(sums.count == 3 && sums.allSatisfy { $0 == sums[0] })
            try await Self.check(cluster, through: 2)
            Self.crash(0, cluster)
            try await Self.check(cluster, through: 1)
            try await cluster[2].put(object("new"), content(10))
            let again = try await cluster[1].membership.changeLayout(.replace(old, by: new.description))
            #expect(again == layout, "A repetition changes nothing.")
        }
    }

    @Test("Adding and removing a node moves their rows, and no others")
    func addAndRemove() throws {
        try TestCluster.run { cluster in
            try await Self.fill(cluster)
            let cluster = try await cluster.adding(cluster.simulator.machine("n4"))
            await cluster.wait(.seconds(1))
            let new = cluster.nodes[3].storage
            let added = try await cluster[1].membership.changeLayout(.add(new.description))
            #expect(added.epoch == 3)
            await cluster.wait(.seconds(2))
            for index in 0..<4 { try await Self.check(cluster, through: index) }
            for node in cluster.nodes {
                #expect(node.storage.hasAnnouncedRestart, "New members are informed, too.")
                #expect(node.storage.isRestartAcknowledged)
            }
            let first = cluster.nodes[0].storage
            let removed = try await cluster[3].membership.changeLayout(.remove(first.id))
            #expect(removed.epoch == 5)
            await cluster.wait(.seconds(5))
            for index in 0..<4 { try await Self.check(cluster, through: index) }
            #expect(cluster.nodes[0].machine.engine.keys(of: .partitions).isEmpty, "It has left.")
            let sums = await Self.sums(cluster, [1, 2, 3])
            #expect(sums.count == 3 && sums.allSatisfy { $0 == sums[0] })
            Self.crash(0, cluster)
            Self.crash(1, cluster)
            try await Self.check(cluster, through: 2)
        }
    }

    @Test("A node that has missed the addition of a member does not report it as removed")
    func removeThroughOutdatedNode() throws {
        try TestCluster.run { cluster in
            let cluster = try await cluster.adding(cluster.simulator.machine("n4"))
            await cluster.wait(.seconds(1))
            let new = cluster.nodes[3].storage
            Self.cutOff(0, cluster)
            _ = try await cluster[1].membership.changeLayout(.add(new.description))
            cluster.network.restoreLinks()
            #expect(cluster.nodes[0].storage.layouts.epoch == 1, "It has an outdated layout.")
            let layout = try await cluster[0].membership.changeLayout(.remove(new.id))
            #expect(layout.epoch == 5 && !Layout(layout).members.contains(new.id))
        }
    }

    @Test("A node that is added again after its removal has none of its old rows")
    func comesBack() throws {
        try TestCluster.run(4) { cluster in
            try await Self.fill(cluster)
            let last = cluster.nodes[3].storage
            for machine in [cluster.nodes[3].machine] {
                for other in cluster.nodes.dropLast() {
                    cluster.network.cut(from: machine, to: other.machine)
                    cluster.network.cut(from: other.machine, to: machine)
                }
            }
            // It receives neither layout.
            _ = try await cluster[0].membership.changeLayout(.remove(last.id))
            #expect(last.layouts.epoch == 1)
            for number in 0..<Self.count {
                try await cluster[0].put(object("k\(number)"), content(7, seed: 9))
            }
            let joint = try await cluster[0].membership.changeLayout(.add(last.description))
            #expect(joint.epoch == 5)
            cluster.network.restoreLinks()
            let back = cluster.nodes[3]
            back.start()
            await cluster.wait(.seconds(30))
            #expect(last.layouts.epoch == 5)
            for number in 0..<Self.count {
                let (key, _) = try await cluster.register(object("k\(number)"))
                guard case .row(let mine, _)? = await cluster.ask(3, .read, about: key) else { continue }
                let state = try await cluster[1].get(object("k\(number)"))
                #expect(state == content(7, seed: 9))
                #expect(mine != .zero, "Its rows are up to date.")
            }
            Self.crash(0, cluster)
            for number in 0..<Self.count {
                #expect(try await cluster[3].get(object("k\(number)")) == content(7, seed: 9))
            }
        }
    }

    @Test("Layout change recovery finishes a change whose coordinator has crashed")
    func recovery() throws {
        try TestCluster.run(4) { cluster in
            try await Self.fill(cluster)
            let cluster = try await cluster.adding(cluster.simulator.machine("n5"))
            await cluster.wait(.seconds(1))
            let new = cluster.nodes[4].storage
            let doomed = cluster.nodes[3]
            for node in cluster.nodes {
                node.start()
            }
            doomed.machine.environment.background.run {
                _ = try? await doomed.coordinator.membership.changeLayout(.add(new.description))
            }
            while cluster.nodes[0].storage.layouts.epoch < 2 {
                await cluster.wait(.milliseconds(1))
            }
            Self.crash(3, cluster)
            #expect(cluster.nodes[0].storage.layouts.layout?.isJoint == true)
            await cluster.wait(.seconds(120))
            for index in [0, 1, 2, 4] {
                #expect(cluster.nodes[index].storage.layouts.epoch == 3)
                try await Self.check(cluster, through: index)
            }
        }
    }

    @Test("The new replicas have the fences of the old ones: refused writes stay refused")
    func fences() throws {
        try TestCluster.run { cluster in
            try await cluster[0].put(object("a"), content(10))
            let (key, generation) = try await cluster.register(object("a"))
            let refused = await code { try await cluster[0].deleteBucket(photos) }
            #expect(refused == .bucketNotEmpty)
            let cluster = try await cluster.adding(cluster.simulator.machine("n4"))
            await cluster.wait(.seconds(1))
            let new = cluster.nodes[3].storage
            let third = cluster.nodes[2].storage.id
            _ = try await cluster[1].membership.changeLayout(.replace(third, by: new.description))
            await cluster.wait(.seconds(1))
            let late = RegisterRequest.accept(
                cluster.ballot(),
                RegisterValue(changeNumber: 9, recentOperations: [], body: [1], hasGarbage: false),
                generation: generation
            )
            guard case .fenced? = await cluster.ask(3, late, about: key) else {
                Issue.record("The new node takes what the others refuse.")
                return
            }
        }
    }

    /// When the bucket is deleted, relative to the layout change.
    enum Deletion: Sendable, CaseIterable {
        case before, withCachedBucket, after
    }

    @Test(
        "A put with an outdated generation writes nothing into a bucket deleted meanwhile",
        arguments: Deletion.allCases
    )
    func outdatedGeneration(deletion: Deletion) throws {
        try TestCluster.run(4) { cluster in
            let cluster = try await cluster.adding(cluster.simulator.machine("n5"))
            await cluster.wait(.seconds(1))
            let (last, new) = (cluster.nodes[3].storage, cluster.nodes[4].storage)
            // A promise for each key is cached, and the bucket's generation.
            for number in 0..<Self.count {
                try await cluster[0].put(object("k\(number)"), content(10))
                try await cluster[0].delete(object("k\(number)"))
            }
            Self.cutOff(0, cluster)
            if deletion == .before { try await cluster[1].deleteBucket(photos) }
            let change = MembershipChange.replace(last.id, by: new.description)
            if deletion == .withCachedBucket {
                let ended = AsyncPromise<Bool>()
                cluster.nodes[2].machine.environment.background.run {
                    ended.fulfil((try? await cluster[2].membership.changeLayout(change)) != nil)
                }
                while cluster.nodes[1].storage.layouts.epoch < 2 {
                    await cluster.wait(.milliseconds(1))
                }
                try await cluster[1].deleteBucket(photos)
                #expect(await ended.value)
            } else {
                _ = try await cluster[2].membership.changeLayout(change)
            }
            if deletion == .after { try await cluster[1].deleteBucket(photos) }
            cluster.network.restoreLinks()
            #expect(cluster.nodes[0].storage.layouts.epoch == 1, "It has an outdated layout.")
            for number in 0..<Self.count {
                let end = await code { try await cluster[0].put(object("k\(number)"), content(10)) }
                #expect(end == .bucketNotFound)
            }
            #expect(cluster.nodes[0].storage.layouts.epoch == 3)
            try await cluster[1].createBucket(photos)
            let page = try await cluster[0].list(ListRequest(bucket: photos, limit: 1_000))
            #expect(page.entries.isEmpty)
        }
    }

    /// Partitions a node, in both directions.
    private static func cutOff(_ index: Int, _ cluster: TestCluster) {
        for other in cluster.nodes.indices where other != index {
            let (lost, rest) = (cluster.nodes[index].machine, cluster.nodes[other].machine)
            cluster.network.cut(from: lost, to: rest)
            cluster.network.cut(from: rest, to: lost)
        }
    }
}
