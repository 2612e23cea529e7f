package import Logging

/// A log line before it is written, so that tests can compare it.
package struct LogEntry: Equatable {
    package let level: Logger.Level
    package let message: String
    package let metadata: Logger.Metadata

    package static func info(_ message: String, _ metadata: Logger.Metadata) -> LogEntry {
        LogEntry(level: .info, message: message, metadata: metadata)
    }

    package static func warning(_ message: String, _ metadata: Logger.Metadata) -> LogEntry {
        LogEntry(level: .warning, message: message, metadata: metadata)
    }

    package func write(to logger: Logger) {
        logger.log(level: self.level, "\(self.message)", metadata: self.metadata)
    }
}
