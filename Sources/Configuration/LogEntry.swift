import Logging

/// A log line before it is written, so that tests can compare it.
struct LogEntry: Equatable {
    let level: Logger.Level
    let message: String
    let metadata: Logger.Metadata

    static func info(_ message: String, _ metadata: Logger.Metadata) -> LogEntry {
        LogEntry(level: .info, message: message, metadata: metadata)
    }

    static func warning(_ message: String, _ metadata: Logger.Metadata) -> LogEntry {
        LogEntry(level: .warning, message: message, metadata: metadata)
    }

    func write(to logger: Logger) {
        logger.log(level: self.level, "\(self.message)", metadata: self.metadata)
    }
}
