import FoundationEssentials
import Glibc
import Logging
import NodeSettings
import Runtime

/// Log handler that writes one line per event, as JSON or for a console.
struct LineLogHandler: LogHandler {
    enum Format: String, Sendable {
        case json
        case console
    }

    let node: String
    /// The last part of the logger's label.
    let component: String
    let format: Format
    let output: LogOutput

    var metadataProvider: Logger.MetadataProvider?
    var metadata: Logger.Metadata = [:]
    var logLevel: Logger.Level

    init(
        label: String,
        node: String,
        format: Format,
        level: Logger.Level,
        output: LogOutput,
        metadataProvider: Logger.MetadataProvider? = nil
    ) {
        self.node = node
        self.component = label.split(separator: ".").last.map(String.init) ?? label
        self.format = format
        self.logLevel = level
        self.output = output
        self.metadataProvider = metadataProvider
    }

    /// Warnings and console lines are written without delay.
    func log(event: LogEvent) {
        let record = LogRecord(event, of: self, at: Date())
        let line = self.format == .json ? record.json() : Array("\(record.console())\n".utf8)
        self.output.add(line, isUrgent: event.level >= .warning || self.format == .console)
    }

    subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { self.metadata[key] }
        set { self.metadata[key] = newValue }
    }
}

extension NodeConfiguration.Log {
    /// Installs ``LineLogHandler`` for all loggers of the process; call it once.
    ///
    /// Lines logged during a request have the field `request_id`, on every node that takes part.
    package func bootstrap(node: String) {
        let level = self.leastLevel
        let format = self.lineFormat
        LoggingSystem.bootstrap(
            { label, provider in
                LineLogHandler(
                    label: label,
                    node: node,
                    format: format,
                    level: level,
                    output: .standardError,
                    metadataProvider: provider
                )
            },
            metadataProvider: .request
        )
    }

    /// Nil unless requests are logged, and in JSON.
    func requestLog(node: String) -> JSONRequestLog? {
        guard self.leastLevel <= .info, self.lineFormat == .json else { return nil }
        return JSONRequestLog(node: node, output: .standardError)
    }

    private var leastLevel: Logger.Level { Logger.Level(rawValue: self.level) ?? .info }

    private var lineFormat: LineLogHandler.Format {
        LineLogHandler.Format(rawValue: self.format) ?? (isatty(STDERR_FILENO) == 1 ? .console : .json)
    }
}
