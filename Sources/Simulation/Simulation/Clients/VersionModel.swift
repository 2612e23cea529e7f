import ObjectStore
import StoreModel
import Synchronization

/// Reference model of versioned keys, without pages: checks reads against the times of writes.
///
/// Each version is added once and deleted at most once, so no search for a linearization is needed. Times are virtual
/// nanoseconds; `.max` stands for "not yet".
final class VersionModel: Sendable {
    /// The time within which an operation has taken effect, if it has.
    struct Interval {
        var begin = UInt64.max
        var end = UInt64.max

        func precedes(_ other: Interval) -> Bool { self.end < other.begin }
    }

    struct Known {
        /// The number of its put.
        let number: Int
        let key: ObjectName
        let etag: String
        var put: Interval
        /// Nil until a client has seen it.
        var name: VersionName?
        var deletion = Interval()
        /// By the number of the edit.
        var edits: [Int: Interval] = [:]

        /// Null versions never have to: any put may replace them.
        func mustExist(since start: UInt64) -> Bool {
            self.put.end < start && self.deletion.begin == .max && self.name != .null
        }
    }

    /// A version in the answer of a read.
    struct Seen: Sendable {
        let name: VersionName
        let etag: String
        /// The number of its last edit, or 0; nil if the answer does not show it.
        var edit: Int?
    }

    private let state = Mutex<[Known]>([])

    func add(_ version: Known) { self.state.withLock { $0.append(version) } }

    func update(_ number: Int, _ change: (inout Known) -> Void) {
        self.state.withLock { all in
            if let index = all.firstIndex(where: { $0.number == number }) { change(&all[index]) }
        }
    }

    /// In the order in which their puts began.
    func versions(of key: ObjectName) -> [Known] {
        self.state.withLock { $0.filter { $0.key == key } }
    }

    /// Checks the versions that a read has returned, newest first, and records that they exist.
    ///
    /// `isCovered` selects the versions that the read returns if they exist.
    ///
    /// - Returns: what is wrong.
    func check(
        _ seen: [Seen],
        of key: ObjectName,
        during read: Interval,
        covering isCovered: (Known) -> Bool
    ) -> [String] {
        let known = self.versions(of: key)
        var problems = [String]()
        var newer = [Known]()
        for each in seen {
            guard let version = known.first(where: { $0.etag == each.etag }) else {
                return ["version \(each.name) was never written"]
            }
            if let problem = Self.problem(each, version, after: newer, read) {
                problems.append("version #\(version.number) \(problem)")
            }
            newer.append(version)
            self.update(version.number) {
                $0.name = each.name
                $0.put.end = min($0.put.end, read.end)
            }
        }
        for version in known where version.mustExist(since: read.begin) && isCovered(version) {
            if !seen.contains(where: { $0.etag == version.etag }) {
                problems.append("version #\(version.number) is missing")
            }
        }
        return problems
    }

    private static func problem(_ seen: Seen, _ version: Known, after newer: [Known], _ read: Interval) -> String? {
        if version.deletion.precedes(read) { return "was deleted" }
        if version.name ?? seen.name != seen.name { return "had another id" }
        if newer.contains(where: { $0.number == version.number }) { return "is listed twice" }
        if newer.contains(where: { $0.put.precedes(version.put) }) { return "follows an older one" }
        guard let number = seen.edit else { return nil }
        guard let edit = number == 0 ? Interval(begin: 0, end: 0) : version.edits[number] else {
            return "has an unknown edit"
        }
        return version.edits.values.contains { edit.precedes($0) && $0.precedes(read) } ? "has lost an edit" : nil
    }
}
