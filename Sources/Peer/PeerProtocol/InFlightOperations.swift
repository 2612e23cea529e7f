package import Runtime
package import StoreModel
import Synchronization

/// How other nodes name an operation in flight: by the version that it creates, or by the manifest that it fills.
///
///     1 | version id   or   2 | manifest id
package enum InFlightOperation: Hashable, Sendable, BinaryRecord {
    case version(VersionID)
    case manifest(ManifestID)

    package init(from reader: inout ByteReader) throws(RecordError) {
        switch try reader.read(UInt8.self) {
        case 1: self = .version(try VersionID(from: &reader))
        case 2: self = .manifest(try ManifestID(from: &reader))
        case let tag: throw .unknownTag(tag)
        }
    }

    package func encode(into writer: inout ByteWriter) {
        switch self {
        case .version(let version):
            writer.write(UInt8(1))
            version.encode(into: &writer)
        case .manifest(let manifest):
            writer.write(UInt8(2))
            manifest.encode(into: &writer)
        }
    }
}

/// Operations in flight on this node's coordinator, which orphan searches of other nodes skip.
///
/// Only saves load: an orphan search is safe without it. At most as many as the requests that a node executes at once.
/// Source: docs/protocol/content.md.
package final class InFlightOperations: Sendable {
    private let operations = Mutex<Set<InFlightOperation>>([])
    private let lastRequest = Mutex<MonotonicInstant?>(nil)

    package init() {}

    package func begin(_ operation: InFlightOperation) {
        self.operations.withLock { _ = $0.insert(operation) }
    }

    package func end(_ operation: InFlightOperation) {
        self.operations.withLock { _ = $0.remove(operation) }
    }

    /// Records that a client's request on objects begins, so that jobs yield to it.
    package func recordRequest(at now: MonotonicInstant) { self.lastRequest.withLock { $0 = now } }

    /// The time since the last request of a client; a day at most.
    package func idleTime(at now: MonotonicInstant) -> Duration {
        let day = Duration.seconds(86_400)
        return self.lastRequest.withLock { $0 }.map { min(day, max(.zero, now.elapsed(since: $0))) } ?? day
    }

    package func contains(_ operation: InFlightOperation) -> Bool {
        self.operations.withLock { $0.contains(operation) }
    }
}
