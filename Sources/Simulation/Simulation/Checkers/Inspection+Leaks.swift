import ChunkStore
import Coordinator
import ObjectStore
import PeerProtocol
import Register
import Runtime
import StorageNode
import StoreModel

extension Inspection {
    /// Leaked and missing data: chunks, references, manifests, parts and garbage.
    ///
    /// Empty once garbage collection and orphan searches have had time to finish, whatever crashes interrupted.
    func leaks(keys: Int) async -> [String] {
        var holders: [ManifestID: [ReferenceOwner]] = [:]
        var chunks: Set<ChunkName> = []
        var revised: [String] = []
        for (register, upload) in await self.openUploads() {
            holders[upload.manifest, default: []].append(.upload(register, upload.id))
        }
        for (_, register, record) in await self.objects(keys: keys, isChosen: true) {
            if !record.revisions.isEmpty { revised.append("\(register) still has revisions") }
            let archive = await self.archive(of: record)
            chunks.formUnion(archive.pages.map { $0.segment.chunk(0) })
            for version in record.holders + archive.versions {
                guard case .manifest(let manifest, _, _, _) = version.content else { continue }
                let segments = await self.segments(of: version.content) + self.lentSegments(to: manifest)
                holders[manifest, default: []].append(.version(register, version.id))
                chunks.formUnion(segments.replicatedChunks)
                // The names of empty places are on no node, and so do not count.
                chunks.formUnion(segments.stripes.flatMap(\.stripe.chunks))
            }
        }
        return await self.wrongReferences(holders) + self.leakedChunks(chunks.sorted()) + self.remainingGarbage()
            + self.leakedParts() + self.leakedObjects() + revised
    }

    /// The segments of all manifests that one borrows from, directly or not.
    ///
    /// A lender keeps all its chunks, also if a copy of a range lists only some.
    private func lentSegments(to manifest: ManifestID) async -> [SegmentRun] {
        var segments: [SegmentRun] = []
        var seen: Set = [manifest]
        var pending = await self.record(of: manifest)?.borrows ?? []
        while let lender = pending.popLast() {
            guard seen.insert(lender).inserted, let record = await self.record(of: lender) else { continue }
            segments += record.segments
            pending += record.borrows
        }
        return segments
    }

    /// Objects of deleted buckets.
    private func leakedObjects() async -> [String] {
        guard let bucket = await self.bucket() else { return [] }
        var problems: [String] = []
        var existing = [
            nil, bucket, await self.bucket(VersionWorkload.copies.bucket.name),
            await self.bucket(ExpiryClient.name("-").bucket.name),
        ]
        for name in JobClient.buckets + SnapshotClient.buckets + [
            LockClient.bucket, DrillClient.bucket, ImportClient.bucket, EventClient.bucket, ReplicationClient.bucket,
            ReplicationClient.otherBucket, PointClient.bucket, AppendClient.bucket,
        ] {
            existing.append(await self.bucket(name))
        }
        for key in self.keys(where: { !existing.contains($0.bucket) }) {
            guard await self.chosen(key)?.body != nil else { continue }
            problems.append("\(key) still exists, its bucket does not")
        }
        return problems
    }

    /// Parts of uploads, all of which are closed by now.
    private func leakedParts() async -> [String] {
        var problems: [String] = []
        for row in self.partRows() {
            guard await self.chosen(row)?.body != nil else { continue }
            problems.append("\(row) still exists")
        }
        return problems
    }

    /// Manifests whose references are not exactly those of the versions that name them and of the manifests that borrow
    /// from them.
    private func wrongReferences(_ versions: [ManifestID: [ReferenceOwner]]) async -> [String] {
        var problems: [String] = []
        var records: [(manifest: ManifestID, record: ManifestRecord)] = []
        for manifest in self.manifests() {
            guard let body = await self.chosen(.manifest(manifest))?.body else { continue }
            if let record = try? ManifestRecord(decoding: body) {
                records.append((manifest, record))
            } else {
                problems.append("the record of manifest \(manifest) is corrupt")
            }
        }
        var expected = versions
        for (manifest, record) in records where record.state != .deleted {
            for source in record.borrows {
                expected[source, default: []].append(.manifest(manifest))
            }
        }
        for (manifest, record) in records {
            if record.state == .deleted {
                problems.append("manifest \(manifest) is deleted and has no tombstone")
                continue
            }
            let owners = record.references.map(\.owner)
            let wanted = (expected[manifest] ?? []).sorted()
            guard owners != wanted else { continue }
            problems.append("manifest \(manifest) has references of \(owners), expected \(wanted)")
        }
        return problems
    }

    /// Nodes that store more or fewer chunks than live versions have there.
    private func leakedChunks(_ chunks: [ChunkName]) async -> [String] {
        var problems: [String] = []
        for member in self.cluster.members {
            guard let node = member.node else { continue }
            var count = 0
            for chunk in chunks {
                switch await self.request(member, .readChunk(chunk, blocks: nil)) {
                case .blocks?: count += 1
                case .failure(let failure)? where failure.code == .corrupt: count += 1
                default: break
                }
            }
            let kept = node.chunkStatistics.chunks
            guard kept != count else { continue }
            let deleted = await self.names(at: member).filter { !chunks.contains($0) }
            var details = "\(member.name) stores \(kept) chunks, of which \(count) are live"
            for chunk in deleted.prefix(3) {
                let body = await self.chosen(.manifest(chunk.manifest))?.body
                let record = body.flatMap { try? ManifestRecord(decoding: $0) }
                details += "; unused: \(chunk) of "
                details += record.map { "a \($0.state) manifest of \($0.segments)" } ?? "none"
            }
            problems.append(details)
        }
        return problems
    }

    /// Names of the first chunks of a node, sorted.
    private func names(at member: Member) async -> [ChunkName] {
        let list = PeerRequest.listChunks(after: nil, limit: Limit.chunkNames)
        guard case .chunkNames(let names)? = await self.request(member, list) else { return [] }
        return names
    }

    /// Rows that garbage collection still has to process.
    private func remainingGarbage() async -> [String] {
        var problems: [String] = []
        for member in self.cluster.members {
            guard
                case .rows(let page)? = await self.request(member, .scan(ScanRequest(.garbage, after: nil, limit: 100)))
            else { continue }
            for row in page.rows {
                // A replica that missed the last change is no leak.
                guard let value = await self.chosen(row.key), value.hasGarbage else { continue }
                problems.append("\(row.key) still has garbage")
            }
        }
        return problems
    }

    /// All manifests that any node has a row of, sorted.
    func manifests() -> [ManifestID] {
        self.keys { if case .manifest = $0 { true } else { false } }.compactMap {
            if case .manifest(let manifest) = $0 { manifest } else { nil }
        }
    }
}
