import Logging
import Synchronization
import TestSupport

/// Log handler that collects the metadata of all lines.
final class LogLines: LogHandler {
    private let lines = Mutex<[Logger.Metadata]>([])

    var all: [Logger.Metadata] { self.lines.withLock { $0 } }

    /// The lines of one operation; waits for the first one, which follows the response.
    func lines(of operation: String) async throws -> [Logger.Metadata] {
        func found() -> [Logger.Metadata] {
            self.all.filter { $0["op"]?.description == operation }
        }
        _ = try await eventually { !found().isEmpty }
        return found()
    }

    var metadata: Logger.Metadata {
        get { [:] }
        set {}
    }

    var logLevel: Logger.Level {
        get { .info }
        set {}
    }

    subscript(metadataKey key: String) -> Logger.MetadataValue? {
        get { nil }
        set {}
    }

    func log(event: LogEvent) {
        self.lines.withLock { $0.append(event.metadata ?? [:]) }
    }
}
