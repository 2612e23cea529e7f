package import AdminAPI

extension ImportReport {
    /// Returns a warning for each unfinished import, to remind the administrator that its source must not be erased
    /// yet.
    ///
    /// The warning marks the cluster as degraded only for a live import whose run has failed. Such a failure would
    /// otherwise go unnoticed: clients are still served from the source, and no new run starts automatically.
    ///
    /// `moves` holds the reports of the unfinished imports. It is nil if they cannot be read, and the only warning then
    /// says so.
    package static func warnings(about moves: [ImportReport]?) -> [StatusWarning] {
        guard let moves else {
            var warning = StatusWarning(
                "whether an import is open is unknown: the buckets or jobs cannot be read now",
                cure: "triolet import status"
            )
            warning.isAdvice = true
            return [warning]
        }
        return moves.map { move in
            let subject = "the \(move.live ? "live " : "")import of \(move.source) into \(move.bucket)"
            let state =
                move.state != "open"
                ? "is being finished" : move.live ? "is open, and clients need that store" : "is open"
            let hasEnded = move.failure == nil && move.run?.state == "done"
            var warning = StatusWarning(
                "\(subject) \(state)" + (move.failure.map { "; its run has failed: \($0)" } ?? ""),
                cure: "triolet import \(hasEnded ? "finish" : "status") \(move.bucket)"
            )
            if let run = move.run, run.state == "waiting" {
                warning.text += "; its run waits for the source: \(run.failure ?? "")"
            }
            if !move.degradesHealth { warning.isAdvice = true }
            return warning
        }
    }

    private var degradesHealth: Bool { self.live && self.failure != nil }

    /// Updates the gauges of the imports that have not finished.
    package static func record(_ moves: [ImportReport], in registry: MetricsRegistry) {
        func setGauge(_ name: String, isSet: (ImportReport) -> Bool) {
            registry.replaceGauge(
                name,
                by: moves.map {
                    ([("bucket", $0.bucket), ("live", "\($0.live)")], isSet($0) ? 1 : 0)
                }
            )
        }
        setGauge("import_open") { _ in true }
        setGauge("import_failed") { $0.failure != nil }
    }
}
