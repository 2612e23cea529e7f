import Logging
import Synchronization

/// Records the log lines of several nodes, from level `info` on.
final class NodeLog: Sendable {
    struct Line: Sendable, CustomStringConvertible {
        let node: String
        let level: Logger.Level
        let message: String
        let fields: [String: String]

        var description: String {
            let fields = self.fields.sorted { $0.key < $1.key }.map { "\($0.key)=\($0.value)" }
            return "\(self.level) \(self.message) \(fields.joined(separator: " "))"
        }
    }

    private struct Handler: LogHandler {
        let node: String
        let log: NodeLog
        var metadata: Logger.Metadata = [:]
        var logLevel = Logger.Level.info

        subscript(metadataKey key: String) -> Logger.MetadataValue? {
            get { self.metadata[key] }
            set { self.metadata[key] = newValue }
        }

        func log(event: LogEvent) {
            let line = Line(
                node: self.node,
                level: event.level,
                message: event.message.description,
                fields: (event.metadata ?? [:]).mapValues { "\($0)" }
            )
            self.log.recorded.withLock { $0.append(line) }
        }
    }

    private let recorded = Mutex<[Line]>([])

    func logger(of node: String, _ label: String) -> Logger {
        Logger(label: label) { _ in Handler(node: node, log: self) }
    }

    func lines(of node: String) -> [Line] {
        self.recorded.withLock { $0 }.filter { $0.node == node }
    }
}
