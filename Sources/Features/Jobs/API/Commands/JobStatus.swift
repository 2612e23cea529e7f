import CommandSupport
import S3Protocol

/// A job as the S3 port reports it; its JSON is the output of `--json`.
package struct JobStatus: Encodable {
    package struct Count: Encodable, CustomStringConvertible {
        package var keys: UInt64 = 0
        package var bytes: UInt64 = 0

        package init(keys: UInt64 = 0, bytes: UInt64 = 0) {
            self.keys = keys
            self.bytes = bytes
        }

        /// The count as text, for example "1000 keys (4 MiB)".
        package var description: String {
            "\(self.keys) \(self.keys == 1 ? "key" : "keys") (\(ByteSize.text(bytes: self.bytes)))"
        }

        /// Counts one key; a server may claim any size, so the sum wraps instead of trapping.
        package mutating func add(bytes: UInt64) {
            self.keys += 1
            self.bytes &+= bytes
        }
    }

    struct Problem: Encodable {
        /// The key at which the problem has occurred; nil if the problem has ended the whole job.
        let key: String?
        let code: String
        let message: String

        init(_ node: XMLNode) {
            self.key = node["SourceKey"]
            self.code = node["Code"] ?? ""
            self.message = node["Message"] ?? ""
        }
    }

    package let id: String
    /// The state of the job: counting, running, cancelling, done, cancelled or failed.
    let state: String
    /// What the job does: copy, move, delete, rollback, fork or import.
    let operation: String
    let user: String
    package let source: String
    let target: String?
    let isDryRun: Bool
    package let total: Count
    package let done: Count
    let skipped: Count
    let failed: Count
    let elapsedSeconds: Double
    let keysPerSecond: UInt64
    let secondsLeft: UInt64?
    let failure: Problem?
    let problems: [Problem]
    package let warnings: [String]

    /// Parses the XML element `Job`; nil for any other element.
    init?(_ node: XMLNode) {
        func number(_ name: String) -> UInt64 { node[name].flatMap { UInt64($0) } ?? 0 }
        func count(_ name: String) -> Count {
            Count(keys: number(name + "Keys"), bytes: number(name + "Bytes"))
        }
        func address(_ side: String) -> String? {
            node[side + "Bucket"].map {
                "s3://\($0)/\(node[side + "Key"] ?? node[side + "Prefix"] ?? "")"
            }
        }
        guard let id = node["Id"], let state = node["State"], let operation = node["Operation"],
            let source = address("")
        else { return nil }
        self.id = id
        self.state = state.lowercased()
        self.operation = operation.lowercased()
        self.user = node.children.first { $0.name == "Owner" }?["DisplayName"] ?? ""
        self.source = source
        self.target = address("Target")
        self.isDryRun = node["DryRun"] == "true"
        self.total = count("Total")
        self.done = count("Done")
        self.skipped = count("Skipped")
        self.failed = count("Failed")
        self.elapsedSeconds = Double(number("ElapsedMilliseconds")) / 1_000
        self.keysPerSecond = number("KeysPerSecond")
        self.secondsLeft = node["SecondsLeft"].flatMap { UInt64($0) }
        self.failure = node.children.first { $0.name == "Failure" }.map(Problem.init)
        self.warnings = node.all("Warning").map(\.text)
        self.problems = node.children.filter { $0.name == "Problem" }.map(Problem.init)
    }

    var hasEnded: Bool { ["done", "cancelled", "failed"].contains(self.state) }

    /// The number of keys that the job should have copied or removed, but has left at their source.
    private var leftKeys: UInt64 {
        self.failed.keys &+ (self.operation == "move" ? self.skipped.keys : 0)
    }

    /// Whether the job has done all that it was asked for.
    package var isSuccess: Bool { self.state == "done" && self.leftKeys == 0 }

    /// The progress line, for example "[#####-----] 50 %, 500 of 1000 keys, 2 MiB of 4 MiB, 500 keys/s, 1 s left".
    var progress: String {
        guard self.state != "counting" else { return "counting: \(self.total)" }
        let counts = [self.done, self.skipped, self.failed]
        let keys = counts.reduce(0) { $0 &+ $1.keys }
        let bytes = counts.reduce(0) { $0 &+ $1.bytes }
        return ProgressLine.bar(Double(keys) / Double(max(1, self.total.keys)))
            + ", \(keys) of \(self.total.keys) keys, \(ByteSize.text(bytes: bytes))"
            + " of \(ByteSize.text(bytes: self.total.bytes))" + ", \(self.keysPerSecond) keys/s"
            + (self.secondsLeft.map { ", \($0) s left" } ?? "")
    }

    /// The result line, for example "copied 1000 keys (4 MiB) in 1.2 s, 3 skipped".
    var result: String {
        guard !self.isDryRun else { return "would \(self.operation) \(self.total)" }
        let verbs = ["copy": "copied", "fork": "copied", "rollback": "restored", "import": "imported"]
        let verb = verbs[self.operation] ?? self.operation + "d"
        let hundredths = Int((self.elapsedSeconds * 100).rounded())
        var text = "\(verb) \(self.done) in \(Double(hundredths) / 100) s"
        if self.skipped.keys > 0 { text += ", \(self.skipped.keys) skipped" }
        if self.failed.keys > 0 { text += ", \(self.failed.keys) failed" }
        return text
    }

    /// The lines that say what the job has left undone, and why.
    package var report: [String] {
        var lines = self.problems.map {
            "\(Terminal.printable($0.key ?? "")): \($0.code): \($0.message)"
        }
        if self.leftKeys > lines.count {
            lines.append("and \(self.leftKeys - UInt64(lines.count)) more keys")
        }
        if let failure = self.failure {
            lines.append("the job has ended early: \(failure.code): \(failure.message)")
        }
        if self.state == "cancelled" { lines.append("the job was cancelled") }
        return lines
    }

    static let columns = ["id", "user", "state", "operation", "source", "target", "progress"]

    var row: [String] {
        [
            self.id, self.user, self.state, self.operation + (self.isDryRun ? " (dry run)" : ""),
            self.source, self.target ?? "",
            self.hasEnded ? self.result : self.progress,
        ].map(Terminal.printable)
    }
}
