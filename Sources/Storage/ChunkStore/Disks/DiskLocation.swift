package import Runtime
package import StoreModel

/// A directory in which a node expects a disk for volumes: one entry of the setting `node.disks`.
package struct DiskLocation: Sendable {
    /// The name of the file that marks a directory as a disk.
    package static let markName = "disk"
    /// Disks of one node at most; it can have 255 in its life.
    package static let countMax = 64
    /// What reports and commands call the disk of the data directory, which has the number 0.
    package static let dataPath = "node.data"

    package let path: String
    let open: @Sendable (_ isNew: Bool) async throws(DiskError) -> any Disk

    /// Unless the disk `isNew`, `open` must fail without a write if the directory has no mark.
    package init(path: String, open: @escaping @Sendable (_ isNew: Bool) async throws(DiskError) -> any Disk) {
        self.path = path
        self.open = open
    }
}

/// The directories that a node may use besides its data directory.
package struct DataDisks: Sendable {
    package static let none = DataDisks([], of: NodeID(high: 0, low: 0))

    let locations: [DiskLocation]
    /// The node that their marks must name.
    let node: NodeID

    package init(_ locations: [DiskLocation], of node: NodeID) {
        self.locations = locations
        self.node = node
    }
}

/// The state of one disk, for operators.
package struct DiskStatus: Hashable, Sendable {
    package enum State: Hashable, Sendable {
        case inService
        /// It gets no new chunks, and its chunks move to the other disks.
        case draining
        /// It was added, and has failed or was not found at the start.
        case outOfService(reason: String)
        /// The directory is in the settings, and holds no disk of this node.
        case unused(reason: String)
    }

    package enum Speed: Hashable, Sendable {
        case normal
        /// Operations of 200 ms and more have lately taken most of its time.
        case slow
        /// An operation has not ended for 2 s or more.
        case stalled
    }

    /// Nil for a directory that is unused.
    package var number: UInt8?
    package var path: String
    package var state: State
    /// Of the file system at the last measurement, in bytes.
    package var sizeBytes: UInt64 = 0
    package var freeBytes: UInt64 = 0
    package var chunks = 0
    package var chunkBytes: UInt64 = 0
    /// The bytes of chunks that have left the disk during its drain, since the node's start.
    package var drainedBytes: UInt64 = 0
    package var speed = Speed.normal
    /// The service times of its operations in the last 15 to 30 s, those in flight included.
    package var meanLatency = Duration.zero
    package var longestLatency = Duration.zero
    /// The bytes of volumes that are not scanned yet; nil if all its chunks are known.
    package var unscannedBytes: UInt64?
    /// The path of a data disk with a lower number that lies on the same file system.
    package var sharesFileSystemWith: String?

    package var isOutOfService: Bool { if case .outOfService = self.state { true } else { false } }
}

/// Why a disk was not added, drained or forgotten; the text tells an operator what to do.
package struct DiskRefusal: Error, Hashable, Sendable {
    package let text: String

    package init(_ text: String) { self.text = text }
}
