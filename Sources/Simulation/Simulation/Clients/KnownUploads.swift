import Coordinator
import ObjectStore
import SimulatedRuntime
import StoreModel
import Synchronization

/// Uploads of a run with what clients know about them; all clients work on all uploads.
final class KnownUploads: Sendable {
    /// An acknowledged part.
    struct Part: Sendable {
        let etag: String
        let body: History.Body
    }

    struct Known: Sendable {
        /// Number of the operation that created it: the tag of the future object.
        let tag: Int
        let key: Int
        let name: UploadName
        /// Acknowledged parts by number, in order of acknowledgement.
        var parts: [Int: [Part]] = [:]
        /// Attempts to store a part, by number.
        var begun: [Int: Int] = [:]
        /// Attempts to complete or abort the upload.
        var closings = 0
        /// ETags that completions would give the object, one for each list of parts.
        var lists: Set<String> = []
        /// Start of the first completion that may have created the object.
        var invoked: UInt64?
        /// End of the first successful completion.
        var responded: UInt64?
        /// The versions that completions have returned; nil for a successful abort.
        var results: Set<VersionID?> = []
    }

    private let state = Mutex<[Known]>([])

    func add(_ upload: Known) { self.state.withLock { $0.append(upload) } }

    /// One of the last four uploads, with its index; nil if there is none.
    func pick(_ random: inout SplitMix64) -> (place: Int, upload: Known)? {
        self.state.withLock { known in
            guard !known.isEmpty else { return nil }
            let place = random.number(in: max(0, known.count - 4)...(known.count - 1))
            return (place, known[place])
        }
    }

    /// Updates an upload.
    ///
    /// - Returns: The updated value.
    @discardableResult
    func update(_ place: Int, _ change: (inout Known) -> Void) -> Known {
        self.state.withLock { known in
            change(&known[place])
            return known[place]
        }
    }

    /// Records how an upload was closed.
    ///
    /// - Returns: A violation if it was closed in another way, too.
    func close(_ place: Int, as version: VersionID?) -> Violation? {
        let known = self.update(place) { $0.results.insert(version) }
        return known.results.count > 1 ? Violation(.uploadClosedTwice, "upload #\(known.tag)") : nil
    }

    var all: [Known] { self.state.withLock { $0 } }
}
