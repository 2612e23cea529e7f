import Content
import Encryption
import MetadataStore
import NIOCore
package import ObjectStore
package import StoreModel
import Wire

/// A version or delete marker whose chunks are all there.
package struct SalvagedVersion: Sendable {
    package let version: Version
    /// All of them; empty for inline content.
    let segments: [SegmentRun]
    /// Whether other versions may have the same chunks.
    var isShared = false
    /// Whether other content may have some of its chunks, or it has one several times.
    var sharesChunks = false
    /// Those of encrypted content in chunks, and the part list that has them if there are several.
    var extents: [Extent] = []
    var parts: PartList?
}

/// A key as the directories have it.
package struct SalvagedKey: Sendable {
    package let name: ObjectName
    package let bucket: BucketID
    /// Oldest first.
    package var versions: [SalvagedVersion] = []
    package var losses: [SalvageLoss] = []
    /// Whether a late deletion of the key is ignored.
    var hasReturned = false
}

/// Something of a key that is known to be missing.
package struct SalvageLoss: Hashable, Sendable {
    package enum Reason: Hashable, Sendable {
        /// No directory has an intact copy of a chunk of this version.
        case content(VersionName)
        /// The newest version's content is lost, and the version of this time takes its place.
        case replacedByOlder(HybridTime)
        /// The version needs a cluster key that was not given, or a customer's key.
        case encrypted(VersionName, isCustomer: Bool)
        /// The record of the key is damaged in all directories.
        case record
        /// No directory has an archive page with up to this many old versions.
        case archivedVersions(Int)
        /// The target has a version that is in no directory; it is left as it is.
        case overwritten
        /// The target refuses the key with its prefix.
        case nameTooLong
        /// The target has refused the version, for this reason; the later ones were not tried.
        case refused(VersionName, String)
    }

    package let name: ObjectName
    package let reason: Reason

    package init(_ name: ObjectName, _ reason: Reason) {
        self.name = name
        self.reason = reason
    }
}

extension Salvage {
    /// Resolves a key from its rows in all directories, newest first.
    ///
    /// - Complexity: all versions of the key are in memory.
    func key(_ key: ObjectKey, of bucket: BucketID, rows: [OfflineRows.Row]) async -> SalvagedKey {
        let values = rows.map(\.value)
        let name = ObjectName(self.name(of: bucket), key)
        var found = SalvagedKey(name: name, bucket: bucket)
        guard let newest = values.first, let stored = try? ObjectRecord(newest) else {
            found.losses = [SalvageLoss(name, .record)]
            return found
        }
        let record = await self.endingRename(of: stored, in: bucket)
        if let snapshot = self.snapshots[bucket] {
            guard let version = record.version(at: snapshot) else { return found }
            if let whole = await self.whole(version) {
                found.versions = [whole]
            } else {
                found.losses = [SalvageLoss(name, .content(version.name))]
            }
            return found
        }
        found = await self.resolve(record, of: name, in: bucket, values: values)
        return await self.undoingLateDeletion(of: found, record, rows: rows) ?? found
    }

    /// The whole versions of a record; one of `values` may take the place of the newest.
    func resolve(_ record: ObjectRecord, of name: ObjectName, in bucket: BucketID, values: [RegisterValue]) async
        -> SalvagedKey
    {
        var found = SalvagedKey(name: name, bucket: bucket)
        let (versions, lost) = await self.versions(of: record)
        if lost > 0 { found.losses.append(SalvageLoss(name, .archivedVersions(lost))) }
        for version in versions {
            if let whole = await self.whole(version) {
                found.versions.append(whole)
            } else if version.id == versions.last?.id,
                let older = await self.older(than: version, after: found.versions.last?.version, in: values)
            {
                found.versions.append(older)
                found.losses.append(SalvageLoss(name, .replacedByOlder(older.version.modified)))
            } else {
                found.losses.append(SalvageLoss(name, .content(version.name)))
            }
        }
        return found
    }

    /// Turns the versions whose cluster key is missing into losses, and unless `keepsCustomerKeys` those under a
    /// customer's key.
    func dropUndecryptable(of key: inout SalvagedKey, keepsCustomerKeys: Bool) {
        var losses: [SalvageLoss] = []
        key.versions.removeAll { [name = key.name] found in
            guard let wrapped = found.version.encryption?.key else { return false }
            let isCustomer = wrapped.kind == .customer
            if isCustomer ? keepsCustomerKeys : self.keys.unwrap(wrapped) != nil { return false }
            losses.append(SalvageLoss(name, .encrypted(found.version.name, isCustomer: isCustomer)))
            return true
        }
        key.losses += losses
    }

    /// The record after a pending rename to its key, if the source no longer has the version.
    private func endingRename(of record: ObjectRecord, in bucket: BucketID) async -> ObjectRecord {
        guard let incoming = record.incoming else { return record }
        let source = await self.values(of: .object(bucket, incoming.source)).first?.record(ObjectRecord.self)
        let isUndone = source.map { source in
            source.fence > incoming.fence || source.versions.contains { $0.id == incoming.sourceVersion }
                || self.snapshots[bucket].flatMap(source.version(at:))?.id == incoming.sourceVersion
        }
        return isUndone == true ? record : record.arrived
    }

    /// All versions of a record, oldest first, and the number of those in missing pages.
    private func versions(of record: ObjectRecord) async -> (versions: [Version], lost: Int) {
        guard let root = record.archive else { return (record.versions.reversed(), 0) }
        var versions = record.versions
        var lost = 0
        let hidden = Set(versions.map(\.sequence))
        var pages = root.pages
        while let reference = pages.popLast() {
            guard !root.masks.covers(reference.sequences) else { continue }
            let content = await self.read(reference.segment.chunk(0)) { try? $0.content() }
            // Heights decrease, so that the search ends.
            guard let content, let page = try? ArchivePage(decoding: Array(content.readableBytesView)),
                page.height == reference.height
            else {
                lost += Int(reference.versions)
                continue
            }
            pages += page.children
            guard case .versions(let archived) = page.entries else { continue }
            versions += archived.filter {
                !hidden.contains($0.sequence) && !root.masks.contains($0.sequence)
            }
        }
        return (versions.sorted { $0.sequence < $1.sequence }, lost)
    }

    /// Nil if its list of segments or one of its chunks is in no directory.
    func whole(_ version: Version) async -> SalvagedVersion? {
        guard case .manifest(let manifest, var segments, let digest, _) = version.content else {
            return SalvagedVersion(version: version, segments: [])
        }
        let records = await self.records(of: manifest)
        if segments.isEmpty {
            segments = records.first { $0.list.digest == digest }?.segments ?? []
        }
        var extents = version.encryption?.extent.map { [$0] } ?? []
        var parts = PartList?.none
        if version.encryption != nil, extents.isEmpty {
            parts = records.first { $0.list.digest == digest }?.parts
            extents = parts?.extents ?? []
        }
        let isWhole =
            version.encryption == nil ? segments.bytes == version.size : extents.fit(segments, size: version.size)
        guard isWhole, await self.hasChunks(of: segments) else { return nil }
        let isShared = records.contains { $0.references.count > 1 || !$0.borrows.isEmpty }
        let isLent = records.contains { $0.references.contains { $0.owner.entry == nil } }
        // Content that an earlier recovery has written can repeat its own chunks.
        let sharesChunks =
            isLent || segments.contains { $0.manifest != manifest }
            || segments.count > 1 && segments.allSatisfy { $0.partNumber == 0 }
        return SalvagedVersion(
            version: version,
            segments: segments,
            isShared: isShared,
            sharesChunks: sharesChunks,
            extents: extents,
            parts: parts
        )
    }

    /// The newest whole version that a directory or a snapshot has between two others.
    ///
    /// Coded content that was written during a backup has too few chunks in the copies.
    private func older(than lost: Version, after kept: Version?, in values: [RegisterValue]) async -> SalvagedVersion? {
        let records = values.compactMap { $0.record(ObjectRecord.self) }
        let versions = records.flatMap {
            [$0.current].compactMap(\.self) + $0.revisions.map(\.version)
        }
        for version in versions.sorted(by: { $0.modified > $1.modified })
        where !version.isMarker && version.id != lost.id && version.modified <= lost.modified
            && kept.map({ $0.id != version.id && $0.modified <= version.modified }) ?? true
        {
            if let whole = await self.whole(version) { return whole }
        }
        return nil
    }
}
