import Glibc

/// Disables crash reports of the Swift runtime (`swift-backtrace`).
///
/// For a report the runtime stops all threads while another program reads the debug information:
/// for up to two minutes the node does not reply and keeps its connections open. A crashed node
/// must exit at once, so that systemd restarts it and its peers detect the failure.
package enum CrashReports {
    /// The signals that the runtime catches.
    ///
    /// Source: stdlib/public/runtime/CrashHandlerLinux.cpp in Swift 6.3.
    private static let signals = [SIGQUIT, SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGTRAP]

    /// Restores the default action of these signals, unless `SWIFT_BACKTRACE` is set.
    ///
    /// Setting the variable here has no effect: the runtime reads it before `main`.
    package static func disable(unlessSetIn environment: [String: String]) {
        guard environment["SWIFT_BACKTRACE"] == nil else { return }
        for number in self.signals { signal(number, SIG_DFL) }
    }
}
