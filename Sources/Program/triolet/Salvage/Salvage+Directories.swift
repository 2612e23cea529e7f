import ChunkStore
import CommandSupport
import Encryption
import FoundationEssentials
import Glibc
import MetadataStore
import NodeProcess
import NodeSettings
import ObjectStore
import Platform
import Runtime
import Salvage
import StoreModel

extension Salvage {
    /// Opens data directories for reading.
    ///
    /// - Throws: ``Failure`` if one is no data directory, is in use or of another cluster, or if none has metadata.
    init(directories paths: [String], keys: ClusterKeys, snapshots: [String] = []) async throws {
        let progress = ProgressLine()
        defer { progress.clear() }
        var sources: [SalvageSource] = []
        for (index, path) in paths.enumerated() {
            progress.show("\(ProgressLine.bar(Double(index) / Double(paths.count)))  reading \(path)")
            guard !Self.isDisk(path) else {
                try Self.checkIsStopped(path, lock: "/.lock")
                sources.append(await SalvageSource(name: path, rows: nil, disk: ReadOnlyDirectory(path: path)))
                continue
            }
            try Self.check(path)
            let rows = await Self.rows(in: path, keys: keys)
            sources.append(await SalvageSource(name: path, rows: rows, disk: ReadOnlyDirectory(path: path + "/chunks")))
        }
        guard sources.contains(where: { $0.rows != nil }) else {
            throw Failure("the metadata (rows/) of no directory can be opened: chunks alone have no names")
        }
        await self.init(sources, keys: keys)
        for text in snapshots {
            let parts = text.split(separator: "/").map(String.init)
            guard parts.count == 2, self.select(snapshot: parts[1], of: parts[0]) else {
                let known = self.buckets.flatMap { name, record in
                    record.snapshots.filter(\.isVisible).map { "\(name)/\($0.label)" }
                }
                throw Failure("no such snapshot: \(text) (valid: \(known.joined(separator: ", ")))", .usage)
            }
        }
        guard self.strangers.isEmpty else {
            throw Failure("directories of another cluster: \(self.strangers.joined(separator: ", "))", .usage)
        }
    }

    /// Nil if the database cannot be opened.
    static func rows(in directory: String, keys: ClusterKeys = ClusterKeys()) async -> OfflineRows? {
        let engine = await WorkerThreads.shared.run {
            try? ReadOnlyEngine(path: directory + "/rows", threads: WorkerThreads.shared)
        }
        guard let engine else { return nil }
        let migration = try? await Format7Migration(
            of: engine,
            created: DirectoryFormat.ofCreation(directory),
            keys: keys
        )
        return await OfflineRows(engine, isDamaged: engine.isDamaged, migration: migration)
    }

    /// Whether it has readable metadata or volumes.
    static func isDataDirectory(_ path: String) -> Bool {
        ["/rows", "/chunks"].contains { FileManager.default.isReadableFile(atPath: path + $0) }
    }

    /// Whether it is a data disk of a node, which has volumes and no metadata.
    private static func isDisk(_ path: String) -> Bool {
        let names = (try? FileManager.default.contentsOfDirectory(atPath: path)) ?? []
        return names.contains { $0 == DiskLocation.markName || $0.hasPrefix("volume-") } && !Self.isDataDirectory(path)
    }

    private static func check(_ path: String) throws(Failure) {
        guard Self.isDataDirectory(path) else {
            throw Failure(
                "\(path) is no data directory that this user can read" + " (expected rows/ and chunks/ in it)",
                .usage
            )
        }
        try DirectoryFormat.check(path)
        try Self.checkIsStopped(path, lock: "/lock")
    }

    private static func checkIsStopped(_ path: String, lock name: String) throws(Failure) {
        if let lock = try? PlainFile(path + name, O_RDONLY), flock(lock.descriptor, LOCK_SH | LOCK_NB) != 0,
            errno == EWOULDBLOCK
        {
            throw Failure("\(path) is in use: stop its node first", .usage)
        }
    }

    /// What the directories have, and which writes may be missing.
    var statement: [String] {
        let rows = self.sources.map { source in
            [
                source.name,
                self.layout?.nodes.first { $0.id == source.rows?.node }?.name ?? "?",
                source.rows.map { Self.text($0.lastWrite) }
                    ?? (Self.isDisk(source.name) ? "a disk" : "metadata unreadable"), "\(source.volumes.count)",
            ]
        }
        let coverage = self.coverage
        var lines = TextTable.lines([["directory", "node", "last write", "chunks"]] + rows)
        lines.append(
            "found: \(self.buckets.count) buckets, \(self.accessKeys.keys.count) access keys,"
                + " \(self.quotas.count) quotas"
        )
        lines.append(
            "- Writes after \(Self.text(coverage.cutoff)) may be missing,"
                + " and objects deleted after it may reappear."
        )
        lines.append("- Objects that were renamed or moved after it may be under the old name, or under both.")
        for source in self.sources where source.rows?.isLastWriteEstimated == true {
            lines.append("- \(source.name) has no time of its last write, as before release 0.4.0. The one above is")
            lines.append("  an estimate, which may be days too late: go by the time at which it was copied or stopped.")
        }
        if coverage.partial > 0 {
            lines.append(
                "- Of \(coverage.partial) of \(Limit.partitions) partitions too few replicas are"
                    + " left: earlier writes that these had missed"
            )
            lines.append("  (while they were down or cut off, or in their last second) are missing, too.")
        }
        if coverage.lost > 0 {
            lines.append(
                "- Of \(coverage.lost) of \(Limit.partitions) partitions no replica is left:"
                    + " their objects are lost, without a list."
            )
        }
        if !coverage.hasSettings {
            lines.append("- Buckets, keys and policies may lack changes: check them afterwards.")
        }
        for (name, record) in self.buckets where record.settings.isImporting {
            guard let upstream = record.settings.upstream else { continue }
            lines.append(
                "- The \(upstream.isLive ? "live " : "")import of \(upstream) into \(name)"
                    + " was open, and ends: the bucket lacks what had not arrived,"
            )
            lines.append("  and its lifecycle rules. Keep that store, and import it into a new bucket.")
        }
        for source in self.sources {
            lines += source.volumes.unreadable.map {
                "- Unreadable in \(source.name)/chunks: \($0)."
            }
        }
        if !self.missingKeys.isEmpty {
            let names = self.missingKeys.map(\.description).joined(separator: ", ")
            lines.append("- Encrypted objects, if there are any, are missing without these keys: \(names).")
            lines.append("  Give their file: --key-file for salvage, encryption.key_file for recover.")
        }
        if self.encryptedAccessKeys > 0 {
            lines.append("- Missing, because they are encrypted: \(self.encryptedAccessKeys) access keys.")
        }
        if self.encryptedServers > 0 {
            lines.append("- Missing, because they are encrypted: \(self.encryptedServers) remotes and webhooks.")
        }
        for (name, record) in self.buckets where record.snapshots.contains(where: \.isVisible) {
            let labels = record.snapshots.filter(\.isVisible).map(\.label)
            let chosen = self.snapshots[record.id].flatMap(record.snapshot(closing:))?.label
            if let chosen {
                lines.append("- \(name) is taken from its snapshot \(chosen), without old versions.")
            }
            let others = labels.filter { $0 != chosen }.joined(separator: ", ")
            if !others.isEmpty {
                lines.append("- The snapshots of \(name) are not restored (see --snapshot): \(others).")
            }
        }
        for name in self.incompleteForks.values.sorted() {
            lines.append("- \(name) is a fork that was not complete, and is left out.")
        }
        lines += self.undecodable.map { "- Missing, because the record is damaged: \($0)." }
        if self.buckets.contains(where: { $0.record.settings[.notification] != nil }) {
            lines.append("- Events that were not delivered are not restored.")
        }
        return lines + ["- Open multipart uploads are not restored."]
    }

    private static func text(_ time: HybridTime?) -> String {
        Terminal.time(time.map { Double($0.seconds) })
    }
}

/// Prints the progress, the losses and the result of a salvage.
struct SalvageOutput {
    private let progress = ProgressLine()

    func report(_ summary: SalvageSummary, _ losses: [SalvageLoss]) {
        if !losses.isEmpty || !summary.returned.isEmpty { self.progress.clear() }
        for name in summary.returned {
            Terminal.print("returned: \(Terminal.printable("\(name)")): it was deleted or renamed after that time")
        }
        for loss in losses {
            Terminal.print("missing: \(Terminal.printable("\(loss.name)")): \(Self.text(loss.reason))")
        }
        self.progress.show(Self.text(summary))
    }

    /// - Throws: ``Failure`` if something is missing.
    func finish(_ summary: SalvageSummary) throws(Failure) {
        self.progress.clear()
        for name in summary.damaged {
            Terminal.print(
                "damaged: \(name): some rows were skipped;" + " keys and settings may be missing, or in an older state"
            )
        }
        Terminal.print("found \(Self.text(summary))")
        if summary.losses > 0 { Terminal.print("If a node has data disks (node.disks), name their directories, too.") }
        guard summary.lostPartitions == 0 else {
            throw Failure("the keys of \(summary.lostPartitions) partitions are missing, without a list", .degraded)
        }
        guard summary.losses == 0 else {
            throw Failure("\(summary.losses) items are missing, as listed", .degraded)
        }
        guard !summary.lacksSettings else {
            throw Failure("settings are missing, as listed", .degraded)
        }
        guard summary.damaged.isEmpty else { throw Failure("keys may be missing", .degraded) }
        guard summary.partialPartitions == 0 else {
            throw Failure(
                "too few directories: writes that their nodes had missed are missing, without a list",
                .degraded
            )
        }
    }

    private static func text(_ summary: SalvageSummary) -> String {
        "\(summary.keys) keys, \(summary.versions) versions, \(ByteSize.text(bytes: summary.bytes))"
    }

    private static func text(_ reason: SalvageLoss.Reason) -> String {
        switch reason {
        case .content(let version): "the content of version \(version)"
        case .replacedByOlder(let time):
            "the newest content; that of \(Terminal.time(Double(time.seconds))) takes its place"
        case .refused(let version, let reason): "not restored from version \(version) on: \(reason)"
        case .encrypted(let version, let isCustomer):
            "version \(version) is encrypted with "
                + (isCustomer ? "a client's key (SSE-C); triolet recover keeps it" : "a cluster key that was not given")
        case .record: "its record is damaged"
        case .nameTooLong: "not written, the key is too long with its prefix"
        case .archivedVersions(let count): "up to \(count) old versions"
        case .overwritten: "not restored, the new cluster has another version of the key"
        }
    }
}
