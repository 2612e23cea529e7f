import SimulatedRuntime
import StoreModel

/// Number of clients and keys, and mix of operations, drawn from the seed.
package struct Workload: Sendable {
    package enum Kind: String, Hashable, Sendable, CaseIterable {
        case put, get, head, delete, copy, list, deleteBucket
        /// One step of a multipart upload.
        case upload
        /// Only with ``Scenario/keepVersions()``.
        case setVersioning, deleteVersion
        /// Within a pair of keys: 0 and 1, 2 and 3, …
        case rename
    }

    package var clients = 4
    package var keys = 4
    /// Further keys, written only in the heavy phase: no later write repairs them.
    package var idleKeys = 2
    package var allKeys: Int { self.keys + self.idleKeys }
    /// Maximum pause between two operations of a client, in microseconds.
    package var pauseMicroseconds = 300_000
    /// Relative frequency of each kind of operation, in drawing order.
    package var weights: [(kind: Kind, weight: Int)] = [
        (.put, 35), (.get, 20), (.head, 5), (.delete, 10), (.copy, 22), (.list, 8), (.deleteBucket, 0),
    ]
    /// Conditional writes per 1,000.
    package var conditionPermille = 200
    /// Conditions "if absent" per 1,000; the others are "if match".
    package var absentPermille = 500
    /// Number of recent operations on a key from which "if match" takes its ETag.
    package var recentBodies = 6
    /// Maximum number of bodies with more than one chunk; they are slow to simulate.
    package var largeBodies = 2
    /// Bodies with one chunk per 1,000 that are not large; the others are inline.
    package var chunkedPermille = 350
    /// Whether some of these bodies are longer, so that they fill one stripe or two.
    package var hasStripes = false

    /// Objects with reduced redundancy per 1,000.
    package var reducedPermille = 200
    /// Operations per 1,000 that go through the machine assigned to their key.
    package var affinityPermille = 0
    /// Maximum pause between two pieces of a body, in microseconds.
    package var bodyPauseMicroseconds = 0
    /// Bytes at the beginning of a body that arrive without pauses.
    package var bodyBytesBeforePauses = 0

    /// Copies per 1,000 whose client disconnects after a timeout.
    package var copyTimeoutPermille = 0
    /// Writes per 1,000 that have a client token and are sent several times.
    package var retryPermille = 0
    /// Steps of uploads per 100 that abort instead of completing.
    package var abortPercent = 7
    package var versions = VersionWorkload()

    package init() {}

    init(_ random: inout SplitMix64) {
        self.clients = random.number(in: 2...6)
        self.keys = random.number(in: 2...5)
        self.pauseMicroseconds = random.pick([150_000, 400_000, 800_000])
        self.conditionPermille = random.pick([0, 150, 400])
        self.chunkedPermille = random.pick([100, 350, 700])
        self.largeBodies = random.pick([0, 0, 1, 2])
        self.affinityPermille = random.pick([0, 0, 500, 900])
        self.bodyPauseMicroseconds = random.pick([0, 0, 0, 100_000])
        let copies = random.pick([10, 25, 60])
        let deletes = random.pick([5, 10, 25])
        let buckets = random.pick([0, 0, 0, 3])
        self.weights = [
            (.put, 35), (.get, 20), (.head, 5), (.delete, deletes), (.copy, copies), (.list, 8),
            (.deleteBucket, buckets),
        ]
    }

    var hasUploads: Bool { self.weights.contains { $0.kind == .upload && $0.weight > 0 } }

    /// The other key of a pair within which objects are renamed; nil in runs without renames.
    func partner(of key: Int) -> Int? {
        guard self.weights.contains(where: { $0.kind == .rename && $0.weight > 0 }), key < self.keys,
            key ^ 1 < self.keys
        else { return nil }
        return key ^ 1
    }

    var keepsVersions: Bool { self.weights.contains { $0.kind == .setVersioning && $0.weight > 0 } }

    var deletesBuckets: Bool { self.weights.contains { $0.kind == .deleteBucket && $0.weight > 0 } }

    func kind(_ random: inout SplitMix64) -> Kind {
        let total = self.weights.reduce(0) { $0 + $1.weight }
        var ticket = random.number(in: 0...(total - 1))
        for (kind, weight) in self.weights {
            ticket -= weight
            if ticket < 0 { return kind }
        }
        return .get
    }

    /// Draws the size of a body with at most one chunk.
    func size(_ random: inout SplitMix64) -> Int {
        guard random.chance(permille: self.chunkedPermille) else {
            return random.pick([0, 1, 100, 5_000, Limit.inlineBytes])
        }
        if self.hasStripes, random.chance(permille: 300) {
            return random.pick([300_000, 420_000, 600_000, 1_100_000])
        }
        return random.pick([Limit.inlineBytes + 1, 40_000, Limit.blockBytes, Limit.blockBytes + 1, 300_000])
    }

    /// Draws the size of a body with two chunks.
    func largeSize(_ random: inout SplitMix64) -> Int {
        Limit.chunkBytes + random.number(in: 1...300_000)
    }

    /// Only inline bodies: no chunks, uploads or idle keys.
    mutating func keepInline() {
        self.idleKeys = 0
        self.chunkedPermille = 0
        self.largeBodies = 0
        self.weights.removeAll { $0.kind == .upload }
    }
}
