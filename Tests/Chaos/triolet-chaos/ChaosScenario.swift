/// Workload, faults and expectations of a run, read from a `.chaos` file.
///
/// Syntax: docs/internals/testing.md, "Chaos".
struct ChaosScenario: Hashable, Sendable {
    /// The first comment of the file.
    var title = ""
    var nodes = 3
    var clients = 6
    /// Maximum pause of a client between two operations.
    var pause = Duration.milliseconds(40)
    /// Number of keys in use at a time.
    var keys = 16
    var lasts = Duration.seconds(20)
    /// How long a client waits for the next bytes of a response.
    var timeout = Duration.seconds(2)
    /// Maximum number of attempts at an operation; with more than two, clients back off as SDKs do.
    var attempts = 2
    /// Whether the bucket stores its content with the erasure code 4+2.
    var isCoded = false
    /// Whether the bucket encrypts its objects.
    var isEncrypted = false
    /// The pause between two snapshots of the bucket; nil for none.
    var snapshotInterval: Duration?
    /// Settings of all nodes, by name.
    var settings: [String: String] = [:]
    var expectations: [Expectation] = []
    /// Nodes whose data directory is a separate file system.
    var disks: [Int: DiskKind] = [:]
    /// The sizes in bytes of the data disks that each node has, in image files.
    var dataDisks: [Int] = []
    var events: [Event] = []
    /// Whether each node has a network namespace, so that packets can be dropped.
    var hasNetworks = false

    enum DiskKind: Hashable, Sendable {
        /// In memory, with this size: it can be filled.
        case small(bytes: Int)
        /// In an image file, with this size: its power can fail.
        case image(bytes: Int)
    }

    /// Requirements besides the store's guarantees.
    enum Expectation: Hashable, Sendable {
        /// The only error is 503 SlowDown with `Retry-After`.
        case onlySlowDown
        /// At least one request got 503 SlowDown.
        case slowDown
        /// Every operation got a response.
        case success
        /// No node used more memory, and none grew in the last quarter.
        case memory(bytes: Int)
        /// No attempt with a response took longer.
        case answersWithin(Duration)
    }

    struct Event: Hashable, Sendable {
        var at: Duration
        var action: Action
        /// The line of the file.
        var text: String
        /// End of the fault; nil if another event ends it.
        var until: Duration?
    }

    enum Action: Hashable, Sendable {
        case kill([Int])
        case start([Int])
        case stop([Int])
        case pause([Int])
        case link([Link], LinkFault)
        case flip(bits: Int, Files, [Int])
        case empty([Int])
        case replace(Int)
        case skew([Int], seconds: Int)
        case fill([Int])
        case slowDisk([Int], bytesPerSecond: Int)
        /// Writes to the first data disk do not return.
        case hangDisk([Int])
        case cutPower([Int])
        case writeBack([Int])

        /// Nodes whose processes it affects.
        var nodes: [Int] {
            switch self {
            case .kill(let nodes), .start(let nodes), .stop(let nodes), .pause(let nodes), .flip(_, _, let nodes),
                .empty(let nodes), .skew(let nodes, _), .fill(let nodes), .slowDisk(let nodes, _), .hangDisk(let nodes),
                .cutPower(let nodes), .writeBack(let nodes):
                nodes
            case .replace(let node): [node]
            case .link: []
            }
        }
    }

    enum Files: String, Hashable, Sendable {
        case volumes
        case rows
    }
}

/// One direction between two nodes, over all connections.
struct Link: Hashable, Sendable, CustomStringConvertible {
    var from: Int
    var to: Int

    var description: String { "n\(self.from) -> n\(self.to)" }
}

/// Faults of a link.
enum LinkFault: Hashable, Sendable {
    /// Nothing arrives until the fault ends; then everything does.
    case cut
    case delay(Duration)
    case throttle(bytesPerSecond: Int)
    /// This percentage of packets is delayed by a retransmission, together with those after it.
    case lose(percent: Int)
    /// Connections break after this many bytes.
    case breakAfter(bytes: Int)
    /// The sender's direction closes after this many bytes.
    case halfClose(bytes: Int)
    /// One bit flips in each sequence of this many bytes.
    case flip(everyBytes: Int)
    /// Each connection is opened three times; two of them stay unused.
    case duplicate
}
