import FoundationEssentials
import Glibc
import Platform
import Synchronization

/// A progress bar on standard error.
///
/// The bar is shown only on a terminal, and only once the work has taken a second.
package final class ProgressLine: Sendable {
    private static let width = 20

    package let isTerminal = isatty(STDERR_FILENO) == 1
    private let started = ContinuousClock.now
    private let shown = Mutex<ContinuousClock.Instant?>(nil)

    package init() {}

    /// Formats a `fraction` from 0 to 1 as a bar: "[#####---------------] 25 %".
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
        // The escape sequences turn off line wrapping, so the terminal cuts a long line instead of scrolling.
        if isDue { Self.write("\r\u{1B}[K\u{1B}[?7l\(text())\u{1B}[?7h") }
    }

    /// Erases the progress line.
    ///
    /// Callers do this before they print anything else.
    package func clear() {
        if self.shown.withLock({ $0.take() }) != nil { Self.write("\r\u{1B}[K") }
    }

    private static func write(_ text: String) { try? PlainFile.write(text, to: STDERR_FILENO) }
}
