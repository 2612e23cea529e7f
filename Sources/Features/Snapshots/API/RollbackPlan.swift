import AdminAPI
import AdminCore
import Coordinator
import ObjectStore
import S3Gateway
import Snapshots
import StoreModel

/// What a rollback would change now: one page of `POST /v1/buckets/NAME/rollback-plan`.
package struct RollbackPlan: Hashable, Sendable, Codable {
    package struct Folder: Hashable, Sendable, Codable {
        /// The prefix of a top-level folder below the rollback's prefix.
        ///
        /// Keys that are in no such folder are counted under the rollback's prefix itself.
        package var name: String
        package var restoredKeys = 0
        package var deletedKeys = 0
    }

    /// The most keys that one page covers.
    ///
    /// Even if each key is in its own folder with the longest name, the response stays within 4 MiB.
    fileprivate static let pageKeys = 500

    /// The changes in each folder.
    ///
    /// A folder can occur on several pages.
    package var folders: [Folder] = []
    /// The time of the newest write that the rollback undoes, in seconds since 1970.
    package var newestWrite: Double?
    /// Warnings that some of the keys belong to a table format whose catalog is stored outside the bucket.
    ///
    /// The rollback restores the table's files, but not such a catalog, so the two may no longer match.
    package var warnings: [String] = []
    /// The `after` of the request for the next page; null on the last page.
    package var next: String?

    package init() {}

    fileprivate mutating func add(_ key: ObjectKey, difference: KeyDifference, below prefix: KeyPrefix) {
        let slash = key.bytes.dropFirst(prefix.bytes.count).firstIndex(of: UInt8(ascii: "/"))
        let name = slash.map { key.bytes[...$0] } ?? prefix.bytes[...]
        let known = self.folders.lastIndex { $0.name.utf8.elementsEqual(name) }
        let index = known ?? self.folders.count
        if known == nil { self.folders.append(Folder(name: String(decoding: name, as: UTF8.self))) }
        if difference.restoredBytes == nil {
            self.folders[index].deletedKeys += 1
        } else {
            self.folders[index].restoredKeys += 1
        }
        self.newestWrite = max(self.newestWrite ?? 0, Double(difference.written.microseconds) / 1e6)
    }
}

extension SnapshotsFeature {
    /// Computes one page of the plan of a rollback.
    ///
    /// - Throws: `unknown` if neither the bucket nor the snapshot has the requested folder or key.
    func plan(_ request: RollbackRequest, of bucket: String) async throws -> RollbackPlan {
        let keys = try request.keys(of: bucket)
        let isSingleKey = request.key != nil
        func isMeant(_ key: ObjectKey) -> Bool { !isSingleKey || key.bytes == keys.bytes }
        guard let after = Hexadecimal.bytes(request.after ?? ""), after.count <= Limit.keyBytes else {
            throw AdminError(.invalid, "invalid after (expected the next of the page before)")
        }
        let list = ListRequest(
            bucket: keys.bucket,
            prefix: keys.bytes,
            after: after.isEmpty ? nil : after,
            limit: isSingleKey ? 1 : RollbackPlan.pageKeys
        )
        let page = try await self.registry.differences(from: request.snapshot, among: list)
        var plan = RollbackPlan()
        for (key, difference) in page.keys where isMeant(key) {
            plan.add(key, difference: difference, below: keys)
        }
        if !isSingleKey { plan.next = page.next.map { Hexadecimal.text($0) } }

        var seen = page.keys.map(\.key).filter(isMeant)
        if after.isEmpty {
            // The warnings about table formats are derived from key names. Some formats are recognized by a file that
            // never changes, and so is not among the changed keys. For the first page of the plan, one page of the
            // bucket's current keys is therefore examined too.
            let present = try await self.store.list(list)
            for case .object(let key, _) in present.entries where isMeant(key) { seen.append(key) }
            let hasSeenAll = isSingleKey || page.next == nil && present.next == nil
            if seen.isEmpty, hasSeenAll, !keys.bytes.isEmpty {
                throw AdminError(.unknown, "neither the bucket nor the snapshot has s3://\(keys)")
            }
        }
        var formats: [PathBoundFormat] = []
        formats.add(of: seen)
        plan.warnings = formats.compactMap { $0.warning(about: .rollback) }
        if after.isEmpty, request.restoreRights != true, !plan.folders.isEmpty,
            try await self.store.bucket(keys.bucket).heedsPublicACLs
        {
            plan.warnings.append(
                "objects get no grants that they lack now, so deleted ones return private (--restore-rights)"
            )
        }
        return plan
    }
}

extension RollbackRequest {
    /// The key or the folder that the request names.
    func keys(of bucket: String) throws(AdminError) -> KeyPrefix {
        let name = try NodeAccess.bucketName(bucket, kind: .unknown)
        guard self.key == nil || self.prefix == nil, self.key != "",
            let keys = KeyPrefix(self.key ?? KeyPrefix.folder(self.prefix ?? ""), in: name)
        else { throw AdminError(.invalid, "expected a key or a prefix of at most 1,024 bytes, not both") }
        return keys
    }
}
