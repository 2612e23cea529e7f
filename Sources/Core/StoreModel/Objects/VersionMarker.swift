/// A position among the versions of a key: after a version, which may be deleted by now.
///
/// The times of a key's versions ascend strictly, so a time is a position. That of a version id is usually one, too: it
/// lies between the times of the version and of the one before. Source: docs/protocol/versions.md, "Listing".
package struct VersionMarker: Hashable, Sendable, CustomStringConvertible {
    package let name: VersionName
    /// The version's time; nil if its name is enough.
    package let modified: HybridTime?

    package init(_ name: VersionName, modified: HybridTime? = nil) {
        self.name = name
        self.modified = modified
    }

    /// The marker after a version; `older` is the time of the next older one, if there is one.
    package init(after name: VersionName, modified: HybridTime, older: HybridTime?) {
        let time = VersionMarker(name).time
        let isEnough = time <= modified && older.map { $0 < time } ?? true
        self.init(name, modified: isEnough ? nil : modified)
    }

    /// Parses a version id, with or without a dash and the time in microseconds.
    package init?(_ text: String) {
        let parts = text.split(separator: "-", maxSplits: 1, omittingEmptySubsequences: false)
        let time = parts.count == 2 ? UInt64(parts[1]) : nil
        guard let name = VersionName(String(parts[0])), parts.count == 1 || time != nil else { return nil }
        self.init(name, modified: time.map(HybridTime.init(microseconds:)))
    }

    /// Where the listing continues if the version is gone: with those before this time.
    package var time: HybridTime {
        if let modified = self.modified { return modified }
        return if case .id(let id) = self.name { id.time } else { HybridTime(microseconds: 0) }
    }

    /// Whether this is the version that was listed, and not a later null version.
    package func names(_ version: Version) -> Bool {
        version.name == self.name && version.modified == self.modified ?? version.modified
    }

    package var description: String {
        "\(self.name)" + (self.modified.map { "-\($0.microseconds)" } ?? "")
    }
}
