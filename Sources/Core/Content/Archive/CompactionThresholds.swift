import StoreModel

/// When the versions of a key are compacted; measurements: docs/decisions/0017-archive-pages.md.
package struct CompactionThresholds: Hashable, Sendable {
    /// Versions in a record above which all but a quarter as many move to pages.
    package var versions = 32
    /// Pages of one height that get an index page; 2 to 16.
    package var pages = 16
    /// Masks above which pages are rewritten; also above eight times as many masked versions.
    package var masks = Limit.masks / 2

    package init() {}

    /// Record size above which versions move to pages, in bytes: 1 KiB for each of ``versions``.
    var bytes: Int { self.versions << 10 }

    /// Whether an encoded record may need a compaction; decodes no version.
    package func mayBeExceeded(by body: [UInt8]) -> Bool {
        // Changes report a record that cannot be decoded.
        guard let outline = try? RecordOutline(of: body) else { return false }
        return outline.versions > self.versions || outline.versions > 1 && body.count - outline.fixedBytes > self.bytes
            || outline.archive.map { self.areExceeded(by: $0.masks) } ?? false
    }

    func areExceeded(by masks: SequenceSet) -> Bool {
        masks.ranges.count > self.masks || masks.count > 8 * self.masks
    }

    /// The versions that leave a record: never the newest one, nor the null version (rule V3).
    func surplus(of versions: [Version]) -> [Version] {
        assert(self.versions > 1, "The newest version and the null version fit.")
        let sizes = versions.map(\.encoded.count)
        guard versions.count > self.versions || sizes.reduce(0, +) > self.bytes else { return [] }
        var bytes = 0
        let kept = sizes.prefix(self.versions / 4).prefix { size in
            bytes += size
            return bytes <= self.bytes / 4
        }
        return versions.dropFirst(max(1, kept.count)).filter { !$0.isNull }
    }
}
