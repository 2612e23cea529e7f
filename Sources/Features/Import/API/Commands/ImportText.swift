import CommandSupport
import IdentityAPI

// Formats the plans and reports of imports for the terminal.

extension ImportPlan {
    var lines: [String] {
        guard self.obstacles.isEmpty else { return [] }
        let room = self.roomBytes ?? 0
        var found = "\(self.inspected) keys: \(self.encrypted) encrypted," + " \(self.lockedForGood) locked for good"
        if let end = self.lockedUntil { found += " (the last until \(Terminal.time(Double(end))))" }
        found += ", \(self.refused) refused" + (self.inspected < self.keys ? " (all keys: --inspect)" : "")
        let versions = self.versions > self.keys ? " with \(self.versions) versions and delete markers" : ""
        return ["Plan for \(self.source), into the bucket \(self.bucket)"]
            + labelled([
                "objects": ["\(self.keys) keys\(versions), \(ByteSize.text(bytes: self.bytes))"],
                "room here": [ByteSize.text(bytes: room) + (room < self.bytes ? ": TOO LITTLE" : "")],
                "settings": [self.settings.isEmpty ? "none" : self.settings.joined(separator: ", ")],
                "inspected": [found],
                "refused": self.problems.map(\.line),
                "not taken": self.losses,
                "warning": self.warnings,
            ])
    }
}

extension UserImportReport {
    var lines: [String] {
        labelled([
            "users": [self.users.cell], "keys": [self.keys.cell], "groups": [self.groups.cell],
            "policies": [self.policies.cell],
            "not taken": self.losses, "wider": self.widerRights, "warning": self.warnings,
        ])
    }
}

extension ImportReport {
    var stateText: String { self.live && self.state == "open" ? "live" : self.state }

    var lines: [String] {
        let state = self.state == "open" ? "\(self.stateText), until: triolet import finish \(self.bucket)" : self.state
        guard let run = self.run else {
            return ["\(self.bucket): no run"] + labelled(["import": [state]])
        }
        let proofs = counted([
            "by MD5": run.verifiedByMd5, "by checksum": run.verifiedByChecksum, "by length": run.verifiedByLength,
        ])
        let named = run.failedKeys + run.vanishedKeys + run.localKeys + run.absentKeys
        let more = named > run.problems.count ? ["(the logs of the nodes name further keys)"] : []
        return ["\(self.bucket): \(run.summary)"]
            + labelled([
                "verified": proofs.isEmpty ? [] : [proofs.joined(separator: ", ")],
                "key": run.problems.map(\.line) + more,
                "error": run.isActive ? [] : [run.failure].compactMap(\.self),
                "import": [state],
            ])
    }
}

extension RunReport {
    /// The progress or the result of a run, in one line.
    var summary: String {
        switch self.state {
        case "counting": return "counting: \(self.totalKeys) keys"
        case "waiting": return "waiting for the source: \(self.failure ?? "")"
        case "sealing":
            let cause = self.failure.map { ": \($0)" } ?? ""
            return "sealing: the source is no longer used; waiting for all nodes\(cause)" + " (triolet status)"
        case "stalled": return "stalled: the cluster cannot store its progress (triolet status)"
        case "running":
            return ProgressLine.bar(self.fraction) + ", \(self.processedKeys) of \(self.totalKeys) keys,"
                + " \(ByteSize.text(bytes: self.processedBytes))" + " of \(ByteSize.text(bytes: self.totalBytes))"
                + (self.secondsLeft.map {
                    ", \(DurationText.rough(seconds: UInt64(max(0, $0)))) left"
                } ?? "")
        default:
            let counts = counted([
                "copied (\(ByteSize.text(bytes: self.copiedBytes)))": self.copiedKeys,
                "unchanged": self.unchangedKeys,
                "versions fetched again": self.refetchedVersions,
                "versions lost here": self.lostVersions,
                "changed here": self.localKeys, "vanished": self.vanishedKeys,
                "deleted": self.deletedKeys,
                "not at the source": self.absentKeys,
                self.mode == "check" ? "differing" : "failed": self.failedKeys,
            ])
            return (["\(self.mode) \(self.state) after \(DurationText.text(.seconds(self.seconds)))"] + counts).joined(
                separator: ", "
            )
        }
    }
}

extension KeyProblem {
    fileprivate var line: String { "\(self.key): \(self.code): \(self.message)" }
}

/// Formats each count that is not 0, for example as `3 unchanged`.
private func counted(_ counts: KeyValuePairs<String, UInt64>) -> [String] {
    counts.filter { $0.value > 0 }.map { "\($0.value) \($0.key)" }
}

/// Formats each text as an indented line that begins with its label.
private func labelled(_ texts: KeyValuePairs<String, [String]>) -> [String] {
    texts.flatMap { label, lines in
        lines.map {
            "  " + label + String(repeating: " ", count: 11 - label.count) + Terminal.printable($0)
        }
    }
}
