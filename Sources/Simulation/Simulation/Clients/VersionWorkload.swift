import ObjectStore
import SimulatedRuntime
import StoreModel

/// Number and mix of operations of the clients that work on old versions (``VersionClient``).
package struct VersionWorkload: Hashable, Sendable {
    enum Kind: CaseIterable {
        case put, getNewest, get, list, edit, copy, delete, deleteNewest, deleteAll, setVersioning
    }

    static let keys = [Self.name("a"), Self.name("b")]
    /// The target of copies.
    static let copies = Self.name("copy")

    package var clients = 0
    /// Maximum pause between two operations of a client, in microseconds.
    var pauseMicroseconds = 120_000
    /// Bodies with a chunk per 1,000; the others are inline.
    var chunkedPermille = 300
    /// Relative frequency of each kind of operation.
    var weights: [Kind: Int] = [
        .put: 50, .getNewest: 6, .get: 10, .list: 6, .edit: 10, .copy: 2, .delete: 10, .deleteNewest: 4, .deleteAll: 1,
        .setVersioning: 2,
    ]

    func kind(_ random: inout SplitMix64) -> Kind {
        random.pick(Kind.allCases.flatMap { repeatElement($0, count: self.weights[$0] ?? 0) })
    }

    private static func name(_ text: String) -> ObjectName {
        guard let bucket = BucketName("versioned"), let key = ObjectKey(text) else {
            preconditionFailure("The names are valid.")
        }
        return ObjectName(bucket, key)
    }
}
