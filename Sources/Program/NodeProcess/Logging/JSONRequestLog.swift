import FoundationEssentials
import Logging
import S3Gateway
import S3Protocol

/// Writes the lines of S3 requests as ``LineLogHandler`` writes others in JSON.
final class JSONRequestLog: RequestLog {
    private let node: String
    private let output: LogOutput

    init(node: String, output: LogOutput) {
        self.node = node
        self.output = output
    }

    func beginLine() -> JSONLine {
        var line = JSONLine(milliseconds: Date().milliseconds)
        line.add(.info, "request", node: self.node, component: "s3")
        return line
    }

    func write(_ line: consuming JSONLine) { self.output.add(line.finish(), isUrgent: false) }
}
