import FoundationEssentials
import Glibc

/// A process started by this command or by an earlier one.
///
/// The kernel reuses ids, so the start time is part of the identity.
struct ChildProcess: Hashable, Sendable {
    let id: Int32
    /// In clock ticks since the machine's start, as the kernel counts them.
    let startTicks: UInt64

    /// nil if no process has the id.
    init?(id: Int32) {
        guard let status = Self.status(of: id), !status.hasExited else { return nil }
        self.id = id
        self.startTicks = status.startTicks
    }

    /// Reads what ``remember(in:)`` wrote.
    init?(file: String) {
        guard let text = try? String(contentsOfFile: file, encoding: .utf8) else { return nil }
        let words = text.split { $0.isWhitespace }
        guard words.count == 2, let id = Int32(words[0]), id > 0, let ticks = UInt64(words[1]) else { return nil }
        self.id = id
        self.startTicks = ticks
    }

    func remember(in file: String) throws {
        try "\(self.id) \(self.startTicks)\n".write(toFile: file, atomically: true, encoding: .utf8)
    }

    var isRunning: Bool {
        guard let status = Self.status(of: self.id) else { return false }
        return !status.hasExited && status.startTicks == self.startTicks
    }

    /// Whether the process runs the same file as this one, and not another or an earlier build.
    var runsThisProgram: Bool {
        let paths = ["\(self.id)", "self"].map {
            try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/\($0)/exe")
        }
        return paths[0] == paths[1]
    }

    /// Sends a signal unless the process has exited.
    func send(_ signal: Int32) {
        if self.isRunning { _ = kill(self.id, signal) }
    }

    /// Waits until the process has exited.
    ///
    /// - Returns: false if it still runs after `limit`.
    func ended(within limit: Duration) async -> Bool {
        let deadline = ContinuousClock.now + limit
        while self.isRunning {
            guard ContinuousClock.now < deadline else { return false }
            try? await Task.sleep(for: .milliseconds(20))
        }
        return true
    }

    /// Reads fields 3, 20 and 22 of `/proc/ID/stat`; the name in field 2 may contain anything but ends with `)`.
    private static func status(of id: Int32) -> (hasExited: Bool, startTicks: UInt64)? {
        guard let text = try? String(contentsOfFile: "/proc/\(id)/stat", encoding: .utf8),
            let end = text.lastIndex(of: ")")
        else { return nil }
        let fields = text[text.index(after: end)...].split(separator: " ")
        guard fields.count > 19, let ticks = UInt64(fields[19]) else { return nil }
        // The state is that of the main thread. Files and their locks stay open until the last thread has exited.
        return (hasExited: fields[0] == "Z" && fields[17] == "1", startTicks: ticks)
    }
}
