import CPlatform

/// Logs the signal and the return addresses of a crash, in place of the Swift runtime's report.
///
/// For its report the runtime stops all threads while another program reads the debug information: for up to two
/// minutes the node does not reply and keeps its connections open. A crashed node must exit at once, so that systemd
/// restarts it and its peers detect the failure.
package enum CrashReports {
    /// Installs the signal handlers, unless `SWIFT_BACKTRACE` asks for the runtime's report.
    ///
    /// A crash then writes one line of JSON to the standard error, and exits within a second.
    package static func install(environment: [String: String]) {
        let options = environment["SWIFT_BACKTRACE"]?.split(separator: ",")
        guard options?.contains("enable=no") != false else { return }
        cplatform_report_crashes()
    }
}
