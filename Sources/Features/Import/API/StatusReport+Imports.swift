import AdminAPI

extension StatusReport {
    /// Names each move that has not finished, since its source must not be erased yet.
    ///
    /// Only a live one whose run has failed degrades the health: its clients notice nothing while the source answers,
    /// and nothing starts another run.
    ///
    /// - Parameter moves: nil if they cannot be read; the report then says so.
    mutating func addImports(_ moves: [ImportReport]?) {
        guard let moves else {
            var warning = Warning(
                "whether an import is open is unknown: the buckets or jobs cannot be read now",
                cure: "triolet import status"
            )
            warning.isAdvice = true
            return self.warnings.append(warning)
        }
        for move in moves {
            let subject = "the \(move.live ? "live " : "")import of \(move.source) into \(move.bucket)"
            let state =
                move.state != "open"
                ? "is being finished" : move.live ? "is open, and clients need that store" : "is open"
            let hasEnded = move.failure == nil && move.run?.state == "done"
            var warning = Warning(
                "\(subject) \(state)" + (move.failure.map { "; its run has failed: \($0)" } ?? ""),
                cure: "triolet import \(hasEnded ? "finish" : "status") \(move.bucket)"
            )
            if let run = move.run, run.state == "waiting" {
                warning.text += "; its run waits for the source: \(run.failure ?? "")"
            }
            if move.degradesHealth {
                if self.health == .ok { self.health = .degraded }
            } else {
                warning.isAdvice = true
            }
            self.warnings.append(warning)
        }
    }
}

extension ImportReport {
    fileprivate var degradesHealth: Bool { self.live && self.failure != nil }
}

extension MetricsRegistry {
    /// Renews the gauges of the moves that have not finished.
    func record(_ moves: [ImportReport]) {
        func setGauge(_ name: String, isSet: (ImportReport) -> Bool) {
            self.replaceGauge(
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
