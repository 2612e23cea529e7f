import Logging
import Synchronization

/// Records log messages of level `info` and above.
final class LogRecorder: LogHandler {
    struct Line: Sendable {
        let level: Logger.Level
        let text: String
        let metadata: Logger.Metadata
    }

    private let lines = Mutex<[Line]>([])

    var logger: Logger { Logger(label: "test") { _ in self } }

    /// The messages that begin with these words, in order.
    func lines(_ text: String) -> [Line] {
        self.lines.withLock { $0 }.filter { $0.text.hasPrefix(text) }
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
        let line = Line(level: event.level, text: event.message.description, metadata: event.metadata ?? [:])
        self.lines.withLock { $0.append(line) }
    }
}
