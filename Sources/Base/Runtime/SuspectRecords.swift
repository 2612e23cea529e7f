package import StoreModel
import Synchronization

/// The registers whose record some part of this node has failed to decode.
///
/// One replica's row may be outdated, so a quorum read decides whether a key becomes a warning. Source:
/// docs/protocol/registers.md, "Undecodable records".
package final class SuspectRecords: Sendable {
    /// The set holds this many keys; further ones are found again when they are read.
    package static let countMax = 100

    private let state = Mutex<Set<RegisterKey>>([])

    package init() {}

    /// The keys in their order.
    package var keys: [RegisterKey] { self.state.withLock { $0 }.sorted() }

    package func insert(_ key: RegisterKey) {
        self.state.withLock { if $0.count < Self.countMax { $0.insert(key) } }
    }

    package func remove(_ key: RegisterKey) { self.state.withLock { _ = $0.remove(key) } }

    /// Returns the result of `decode`; if that fails, it inserts the key and returns nil.
    package func decoding<Record>(_ key: RegisterKey, _ decode: () throws -> Record) -> Record? {
        do { return try decode() } catch {
            self.insert(key)
            return nil
        }
    }
}
