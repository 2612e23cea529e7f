package import Logging

/// A log line before it is written, so that tests can compare it.
package struct LogEntry: Equatable, Sendable {
    package let level: Logger.Level
    package let message: String
    package let metadata: Logger.Metadata

    package static func info(_ message: String, _ metadata: Logger.Metadata) -> LogEntry {
        LogEntry(level: .info, message: message, metadata: metadata)
    }

    package static func warning(_ message: String, _ metadata: Logger.Metadata) -> LogEntry {
        LogEntry(level: .warning, message: message, metadata: metadata)
    }

    /// The message with its metadata, for a terminal.
    package var text: String {
        let details = self.metadata.sorted { $0.key < $1.key }.map { "\($0.value)" }
        return self.message + (details.isEmpty ? "" : " (\(details.joined(separator: "; ")))")
    }

    package func write(to logger: Logger) {
        logger.log(level: self.level, "\(self.message)", metadata: self.metadata)
    }
}
