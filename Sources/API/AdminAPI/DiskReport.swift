/// One disk of a node, or a directory of its setting `node.disks` that holds none.
package struct DiskReport: Hashable, Sendable, Codable {
    package enum State: String, Hashable, Sendable, Codable, CaseIterable {
        case active
        /// It gets no new chunks, and its chunks move to the other disks.
        case draining
        /// It was added, and has failed or is missing: its chunks are repaired onto the others.
        case failed
        /// The directory has no disk of this node.
        case unused
    }

    package enum Speed: String, Hashable, Sendable, Codable, CaseIterable {
        case normal
        /// Operations of 200 ms and more have lately taken most of its time.
        case slow
        /// An operation has not ended for 2 s or more.
        case stalled
    }

    /// The name of the node.
    package var node: String
    /// 0 for the data directory; null for a directory that is unused.
    package var number: Int?
    package var path: String
    package var state: State
    /// Why it has failed or is unused.
    package var reason: String?
    /// Of its file system; 0 unless it is in service.
    package var sizeBytes: UInt64 = 0
    package var freeBytes: UInt64 = 0
    package var chunks = 0
    package var chunkBytes: UInt64 = 0
    /// The path of another disk of the node on the same file system, whose space counts for both.
    package var sharesFileSystemWith: String?
    /// Requests avoid a disk whose speed is not normal.
    package var speed = Speed.normal
    /// The mean and the longest service time of its operations in the last 15 to 30 s.
    package var latencySeconds: Double = 0
    package var longestLatencySeconds: Double = 0
    /// The bytes of volumes that are not scanned yet; null if all its chunks are known.
    package var unscannedBytes: UInt64?

    package init(node: String, number: Int?, path: String, state: State) {
        self.node = node
        self.number = number
        self.path = path
        self.state = state
    }
}

extension DiskReport {
    /// The warning about a disk that shares its file system; nil for any other.
    package var sharingWarning: String? {
        self.sharesFileSystemWith.map {
            "\(self.node) has the disks \($0) and \(self.path) on one file system:"
                + " they fail together, and their space counts once"
        }
    }
}

/// `GET /v1/disks`.
package struct DiskList: Hashable, Sendable, Codable {
    package var disks: [DiskReport]

    package init(disks: [DiskReport]) { self.disks = disks }
}

/// Body of `POST /v1/disks`.
package struct DiskRequest: Hashable, Sendable, Codable {
    package enum Action: String, Hashable, Sendable, Codable, CaseIterable {
        case add, drain, forget
    }

    package var action: Action
    /// As in the node's setting `node.disks`.
    package var path: String
    /// The name of a member, or a prefix of its id; null for the node that answers.
    package var node: String?

    package init(_ action: Action, path: String, node: String?) {
        self.action = action
        self.path = path
        self.node = node
    }
}
