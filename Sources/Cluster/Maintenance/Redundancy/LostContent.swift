import ChunkClient
import Content
import Manifests
import MetadataClient
package import ObjectStore
import PeerProtocol
import Placement
import Register
import Runtime
package import StoreModel

/// Finds the objects and parts whose content the responding nodes cannot deliver.
///
/// It asks the indexes again instead of remembering what a round has found, so the list has no bound and is never out
/// of date. Source: docs/protocol/redundancy.md, "Lost content".
package struct LostContent: MaintenancePart {
    /// A version, or a part of an open upload, that cannot be read.
    package struct Item: Sendable {
        /// The id stands for the name of a bucket that is deleted.
        package let bucket: String
        package let key: ObjectKey
        /// Nil for a part, and for old versions whose archive page is lost.
        package var version: VersionName?
        /// Whether only snapshots have the version.
        package var isInSnapshots = false
        package var part: (upload: UploadID, number: PartNumber)?
        /// The bytes of its content, not all of which need be lost.
        package let bytes: UInt64

    }

    private static let pageRows = 500
    /// A page ends with the row that reaches this many items; a manifest has at most 224 versions.
    private static let itemsMax = 500
    /// The first byte of a marker is the index of its list.
    private static let subjects: [ScanRequest.Subject] = [.partRows, .manifests]

    let context: MaintenanceContext
    let monitor: RedundancyMonitor

    /// The lost content among the next rows of this node's share.
    ///
    /// It reads pages of rows until one has lost content, or for a second.
    ///
    /// - Returns: the items, and the marker at which the next call goes on; nil at the end.
    /// - Throws: `quorumUnavailable` if a node stops responding, or rows cannot be read; a temporary `dataUnavailable`
    ///   while a node is scanning a disk.
    package func page(after marker: [UInt8]?) async throws(ClusterError) -> (items: [Item], next: [UInt8]?) {
        guard let redundancy = await self.monitor.check() else { throw ClusterError(.notReady) }
        guard !redundancy.isScanning else {
            var error = ClusterError(.dataUnavailable, "what is lost is unknown while a disk is being scanned")
            error.isTemporary = true
            throw error
        }
        let share = redundancy.share(of: self.local.id)
        let deadline = self.environment.time.now.advanced(by: .seconds(1))
        var list = Int(marker?.first ?? 0)
        var after = marker.flatMap { $0.count > 1 ? Array($0.dropFirst()) : nil }
        while list < Self.subjects.count {
            let scan = ScanRequest(Self.subjects[list], after: after, limit: Self.pageRows)
            guard let page = await self.ownRows(scan) else {
                throw ClusterError(.quorumUnavailable, "read the rows of this node")
            }
            let rows = page.rows.filter { share.contains($0.key.partition) }
            let (items, last) = try await self.items(in: rows, on: redundancy.up.sorted())
            after = last?.row ?? page.next
            if after == nil { list += 1 }
            guard items.isEmpty, self.environment.time.now < deadline else {
                return (items, list < Self.subjects.count ? [UInt8(list)] + (after ?? []) : nil)
            }
        }
        return ([], nil)
    }

    /// - Returns: the items, and the last row that they cover if that is not the last of all.
    private func items(
        in rows: [ScannedRow],
        on nodes: [NodeID]
    ) async throws(ClusterError) -> (items: [Item], last: RegisterKey?) {
        let contents = rows.map { row -> [SegmentRun] in
            if let (_, record) = self.manifest(in: row) {
                return record.state == .sealed ? record.segments : []
            }
            return self.part(in: row)?.segments ?? []
        }
        let (lost, isCertain) = await self.manifests.chunks.lost(among: contents, on: nodes)
        guard isCertain else {
            throw ClusterError(.quorumUnavailable, "find the chunks on all nodes")
        }
        var items: [Item] = []
        for row in lost.map({ rows[$0] }) {
            if let (manifest, record) = self.manifest(in: row) {
                items += try await self.versions(of: manifest, record)
            } else if case .part(let bucket, let key, let upload, let number) = row.key, let part = self.part(in: row),
                try await self.isOpen(part.segments, ofPart: row.key)
            {
                var item = Item(bucket: await self.name(of: bucket), key: key, bytes: part.size)
                item.part = (upload, number)
                items.append(item)
            }
            if items.count >= Self.itemsMax { return (items, row.key) }
        }
        return (items, nil)
    }

    /// The live versions among the owners of a manifest; its children have rows of their own.
    private func versions(of manifest: ManifestID, _ record: ManifestRecord) async throws(ClusterError) -> [Item] {
        var items: [Item] = []
        for reference in record.references {
            guard case .version(let register, let id) = reference.owner, case .object(let bucket, let key) = register,
                let object = try? ObjectRecord(try await self.metadata.read(register).value)
            else { continue }
            // The version is deleted, or an import has given it other chunks.
            guard
                !object.garbage.contains(where: {
                    $0.entry == .version(id) && $0.manifest == manifest
                })
            else { continue }
            let holder = object.holders.first { $0.id == id }
            // An archived version is in no record, and its reference is confirmed (rule V14).
            let isArchived = reference.confirmed && object.archive != nil
            guard holder != nil || isArchived else { continue }
            var item = Item(
                bucket: await self.name(of: bucket),
                key: key,
                bytes: holder?.size ?? record.segments.bytes ?? 0
            )
            let isRevision = object.revisions.contains { $0.version.id == id }
            let isVersion = object.versions.contains { $0.id == id }
            item.isInSnapshots = isRevision && !isVersion
            if holder == nil || isRevision || isVersion { item.version = holder?.name ?? .id(id) }
            items.append(item)
        }
        return items
    }

    private func name(of bucket: BucketID) async -> String {
        // This caches the name of the bucket; if it fails, the id stands for it.
        if self.metadata.buckets.name(of: bucket) == nil {
            _ = try? await self.metadata.bucket(withID: bucket, atLeast: 0)
        }
        return self.metadata.buckets.name(of: bucket)?.text ?? "\(bucket)"
    }
}

extension MaintenancePart {
    /// The part in a row; nil if the row is of another kind, deleted or unreadable.
    func part(in row: ScannedRow) -> PartRecord? {
        guard case .part = row.key, case .live(let body) = row.content else { return nil }
        return self.local.suspects.decoding(row.key) { try PartRecord(decoding: body) }
    }

    /// Whether a part still has these runs, and its upload is open.
    ///
    /// Otherwise their chunks are being freed, or belong to a sealed manifest. A record that cannot be decoded counts
    /// as open.
    func isOpen(_ runs: [SegmentRun], ofPart key: RegisterKey) async throws(ClusterError) -> Bool {
        guard case .part(let bucket, let object, let upload, _) = key,
            let body = try await self.metadata.read(key).body,
            (try? PartRecord(decoding: body)).map({ Set($0.segments).isSuperset(of: runs) }) ?? true
        else { return false }
        let value = try await self.metadata.read(.upload(bucket, object, upload)).value
        return value?.body != nil && (try? UploadRecord(value))?.isClosed != true
    }
}
