import FoundationEssentials
import Glibc
import Platform
import Synchronization

/// A progress bar on standard error; shown only on a terminal, and only after a second.
package final class ProgressLine: Sendable {
    private static let width = 20

    package let isTerminal = isatty(STDERR_FILENO) == 1
    private let started = ContinuousClock.now
    private let shown = Mutex<ContinuousClock.Instant?>(nil)

    package init() {}

    /// "[#####---------------]  25 %"; `fraction` is from 0 to 1.
    package static func bar(_ fraction: Double) -> String {
        let fraction = min(1, max(0, fraction))
        let filled = Int(fraction * Double(Self.width))
        return "[" + String(repeating: "#", count: filled) + String(repeating: "-", count: Self.width - filled)
            + "] \(Int(fraction * 100)) %"
    }

    /// Replaces the line, at most ten times a second.
    package func show(_ text: @autoclosure () -> String) {
        let now = ContinuousClock.now
        guard self.isTerminal, now - self.started >= .seconds(1) else { return }
        let isDue = self.shown.withLock { shown in
            if let last = shown, now - last < .milliseconds(100) { return false }
            shown = now
            return true
        }
        // Without wrapping, a long line is cut instead of scrolling.
        if isDue { Self.write("\r\u{1B}[K\u{1B}[?7l\(text())\u{1B}[?7h") }
    }

    /// Removes the line, before other output.
    package func clear() {
        if self.shown.withLock({ $0.take() }) != nil { Self.write("\r\u{1B}[K") }
    }

    private static func write(_ text: String) { try? PlainFile.write(text, to: STDERR_FILENO) }
}
