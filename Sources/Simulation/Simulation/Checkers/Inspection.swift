import Content
import Coordinator
import NIOCore
import ObjectStore
import PeerProtocol
import Placement
import Register
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import Wire

/// Reads rows and chunks of all nodes and checks them against each other.
///
/// Sends the nodes' own requests to each node, without the network.
struct Inspection: Sendable {
    let cluster: Cluster
    let history: History
    /// Replicas of each chunk that may be corrupt or missing at the moment.
    let damage: @Sendable () -> Int

    /// Whether archived versions count as live: slow.
    var readsPages = true

    var damagedReplicas: Int { self.damage() }

    func request(_ member: Member, _ request: PeerRequest) async -> PeerReply? {
        guard let node = member.node else { return nil }
        // A node refuses a slow read during which the layout has changed, although it has the data.
        for _ in 0..<4 {
            let message = request.message(epoch: node.layouts.epoch)
            let answer = await member.machine.perform { await node.handle(message, from: node.id) }
            let reply = answer.flatMap { try? PeerReply($0) }
            guard case .staleLayout? = reply else { return reply }
        }
        return nil
    }

    /// The value of a register with the highest ballot on any node.
    func newest(_ key: RegisterKey) async -> RegisterValue? {
        var newest: (ballot: Ballot, value: RegisterValue?) = (.zero, nil)
        for member in self.cluster.members {
            guard case .register(.row(let accepted, let value))? = await self.request(member, .register(key, .read))
            else { continue }
            if accepted > newest.ballot { newest = (accepted, value) }
        }
        return newest.value
    }

    /// The value that a majority of a register's replicas has accepted at one ballot; the newest if there is none.
    func chosen(_ key: RegisterKey) async -> RegisterValue? {
        var rows: [(ballot: Ballot, value: RegisterValue?)] = []
        for member in self.cluster.members {
            guard case .register(.row(let accepted, let value))? = await self.request(member, .register(key, .read))
            else { continue }
            rows.append((accepted, value))
        }
        let agreed = rows.first { row in
            rows.count { $0.ballot == row.ballot } > rows.count / 2
        }
        return (agreed ?? rows.max { $0.ballot < $1.ballot })?.value
    }

    /// Versions that clients can see: by the newest row of any replica, or with `isChosen` by the chosen value.
    func liveVersions(keys: Int, isChosen: Bool = false) async -> [(key: Int, register: RegisterKey, version: Version)]
    {
        var live: [(key: Int, register: RegisterKey, version: Version)] = []
        for (key, register, record) in await self.objects(keys: keys, isChosen: isChosen) {
            let archived = isChosen || self.readsPages ? await self.archive(of: record).versions : []
            live += (record.holders + archived).map { (key, register, $0) }
        }
        return live
    }

    /// The records of all keys that have one.
    func objects(keys: Int, isChosen: Bool) async -> [(key: Int, register: RegisterKey, record: ObjectRecord)] {

        var live: [(key: Int, register: RegisterKey, record: ObjectRecord)] = []
        for (key, register) in await self.registers(keys: keys) {
            guard let value = isChosen ? await self.chosen(register) : await self.newest(register) else { continue }
            guard let record = try? ObjectRecord(value) else {
                self.history.report(Violation(.wrongBytes, "the record of k\(key) is corrupt"))
                continue
            }
            if record.versions.isEmpty, record.archive != nil {
                self.history.report(Violation(.leak, "k\(key) has pages, but no newest version"))
            }
            live.append((key, register, record))
        }
        return live
    }

    /// Manifests of live versions, sorted, each once.
    func namedManifests(keys: Int) async -> [ManifestID] {
        var found: Set<ManifestID> = []
        for (_, _, version) in await self.liveVersions(keys: keys) {
            if case .manifest(let manifest, _, _, _) = version.content { found.insert(manifest) }
        }
        return found.sorted()
    }

    /// Crashes of each machine so far; nil if it is down, starting or out of service.
    ///
    /// Equal values before and after a check: no machine was down during it.
    var crashCounts: [Int?] {
        self.cluster.members.map { member in
            guard member.coordinator != nil, member.node?.isInService == true else { return nil }
            return member.machine.crashes
        }
    }

    static func tag(_ version: Version) -> String {
        Client.tag(of: version.metadata).map(String.init) ?? "none"
    }

    /// Checks that each chunk of a live version is intact on a write quorum of its storage class.
    ///
    /// Holds at any time. A missing replica is reported only if no machine was down and the version is still live
    /// afterwards.
    func checkContent(keys: Int) async {
        let crashCounts = self.crashCounts
        guard !crashCounts.contains(nil) else { return }
        for (key, _, version) in await self.liveVersions(keys: keys) {
            let segments = await self.segments(of: version.content)
            if let risk = await self.stripeAtRisk(in: segments), crashCounts == self.crashCounts,
                await self.liveVersions(keys: keys).contains(where: { $0.version.id == version.id })
            {
                self.history.report(Violation(.contentAtRisk, "k\(key), tag \(Self.tag(version)): \(risk)"))
            }
            for (chunk, bytes) in Self.chunks(segments) {
                let quorum = min(version.storageClass.writeQuorum, self.cluster.members.count)
                // In a cluster of one, the only replica may have a flipped bit.
                let needed = quorum - self.damagedReplicas
                let holders = await self.holders(of: chunk, bytes: bytes)
                guard holders.count < needed else { continue }
                let now = await self.liveVersions(keys: keys)
                guard crashCounts == self.crashCounts, now.contains(where: { $0.version.id == version.id }) else {
                    continue
                }
                let details = "chunk \(chunk) of k\(key), tag \(Self.tag(version)), is on \(holders) only"
                self.history.report(Violation(.contentAtRisk, "\(details), expected \(needed) nodes"))
            }
        }
    }

    /// Segments of a version; a long list is in its manifest.
    func segments(of content: VersionContent) async -> [SegmentRun] {
        guard case .manifest(let manifest, let segments, _, _) = content else { return [] }
        if !segments.isEmpty { return segments }
        return await self.record(of: manifest)?.segments ?? []
    }

    func record(of manifest: ManifestID) async -> ManifestRecord? {
        let body = await self.newest(.manifest(manifest))?.body
        return body.flatMap { try? ManifestRecord(decoding: $0) }
    }

    /// The bucket of the run; nil if it does not exist.
    func bucket(_ name: BucketName? = nil) async -> BucketID? {
        let body = await self.newest(.bucket(name ?? self.cluster.bucket))?.body
        return body.flatMap { try? BucketRecord(decoding: $0) }?.id
    }

    /// The replicated chunks of runs, each with the bytes of its content.
    private static func chunks(_ segments: [SegmentRun]) -> [(ChunkName, Int)] {
        segments.filter { $0.code == nil }.flatMap { segment in
            (0..<segment.count).map { (segment.chunk($0), segment.bytes(ofChunk: $0)) }
        }
    }

    /// Checks that each chunk of a part of an open upload is on two nodes, borrowed ones too (I6).
    ///
    /// A missing replica is reported only if no machine was down and the part is still listed afterwards.
    func checkUploads(keys: Int) async {
        let crashCounts = self.crashCounts
        guard !crashCounts.contains(nil) else { return }
        for (row, part) in await self.openParts(keys: keys) {
            if let risk = await self.stripeAtRisk(in: part.segments), crashCounts == self.crashCounts,
                await self.openParts(keys: keys).contains(where: {
                    $0.row == row && $0.part == part
                })
            {
                self.history.report(Violation(.contentAtRisk, "\(row) of an open upload: \(risk)"))
            }
            for (chunk, bytes) in Self.chunks(part.segments) {
                // An acknowledged chunk is on two nodes; one replica may be corrupt.
                let needed = min(2, self.cluster.members.count) - self.damagedReplicas
                let holders = await self.holders(of: chunk, bytes: bytes)
                guard holders.count < needed else { continue }
                let now = await self.openParts(keys: keys)
                guard crashCounts == self.crashCounts, now.contains(where: { $0.row == row && $0.part == part }) else {
                    continue
                }
                let details = "chunk \(chunk) of \(row) is on \(holders) only, the upload is open"
                self.history.report(Violation(.contentAtRisk, details))
            }
        }
    }

    /// Parts of uploads that are open by the chosen value.
    private func openParts(keys: Int) async -> [(row: RegisterKey, part: PartRecord)] {
        let open = Set(await self.openUploads().map(\.upload.id))
        var found: [(row: RegisterKey, part: PartRecord)] = []
        for row in self.partRows() {
            guard case .part(_, _, let upload, _) = row, open.contains(upload), let body = await self.chosen(row)?.body,
                let part = try? PartRecord(decoding: body)
            else { continue }
            found.append((row, part))
        }
        return found
    }

    /// Keys of all parts that any node has a row of, sorted.
    func partRows() -> [RegisterKey] { self.keys { if case .part = $0 { true } else { false } } }

    /// Keys of all matching registers that any node has a row of, sorted.
    func keys(where isWanted: (RegisterKey) -> Bool) -> [RegisterKey] {
        var found: Set<RegisterKey> = []
        for member in self.cluster.members {
            for row in member.machine.engine.keys(of: .rows) {
                if let key = try? RegisterKey(row: row), isWanted(key) { found.insert(key) }
            }
        }
        return found.sorted()
    }

    /// Checks that each chunk of a live version is intact on its primary replicas and on no other node.
    ///
    /// - Precondition: Faults have ended, and repair has had time to finish.
    func checkRepaired(keys: Int) async {
        guard let layout = self.cluster.newestLayout else { return }
        for (key, _, version) in await self.liveVersions(keys: keys) {
            let segments = await self.segments(of: version.content)
            await self.checkStripes(in: segments, by: layout)
            for (chunk, bytes) in Self.chunks(segments) {
                let primaryReplicas = layout.preferenceList(of: chunk.partition).prefix(version.storageClass.replicas)
                let wanted = self.cluster.members.filter { member in
                    member.node.map { primaryReplicas.contains($0.id) } ?? false
                }.map(\.name)
                let found = await self.holders(of: chunk, bytes: bytes)
                // In a cluster of one, the only replica may have a flipped bit.
                if found == wanted || wanted.count == 1 && self.damagedReplicas > 0 { continue }
                let details = "chunk \(chunk) of k\(key), tag \(Self.tag(version))"
                self.history.report(Violation(.notRepaired, "\(details), is on \(found), expected \(wanted)"))
            }
        }
    }

    private func holders(of chunk: ChunkName, bytes: Int) async -> [String] {
        var holders: [String] = []
        for member in self.cluster.members {
            guard case .blocks(let slice)? = await self.request(member, .readChunk(chunk, blocks: nil)), slice.isIntact,
                slice.header.contentRange == 0..<bytes
            else { continue }
            holders.append(member.name)
        }
        return holders
    }
}

extension ChunkSlice {
    /// Whether unencrypted blocks can be decoded, and encrypted ones have their checksums.
    fileprivate var isIntact: Bool {
        self.header.table[0].tag == nil ? (try? self.content()) != nil : (try? self.verify()) != nil
    }
}
