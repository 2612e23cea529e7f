import AdminAPI

/// Linear forecast of the time until a disk is full, from its free space over the last week.
struct DiskForecast {
    /// A shorter history says too little.
    ///
    /// In seconds, like all times here.
    private static let historyMin = 600.0
    private static let samplePause = 3_600.0
    private static let samplesMax = 7 * 24

    private var samples: [(time: Double, freeBytes: UInt64)] = []

    /// Adds a sample.
    ///
    /// - Returns: the time until nothing is free; nil if the free space does not shrink.
    mutating func secondsLeft(freeBytes: UInt64, at now: Double) -> Double? {
        if self.samples.last.map({ now - $0.time >= Self.samplePause }) ?? true {
            self.samples = self.samples.suffix(Self.samplesMax) + [(now, freeBytes)]
        }
        let oldest = self.samples[0]
        guard now - oldest.time >= Self.historyMin, oldest.freeBytes > freeBytes else { return nil }
        return Double(freeBytes) / Double(oldest.freeBytes - freeBytes) * (now - oldest.time)
    }
}

/// Rate and remaining time of tasks, from their progress since they were first seen.
struct ProgressMeter {
    private var starts: [TaskReport.Kind: (time: Double, task: TaskReport)] = [:]

    /// Completes the reports of all present tasks of a node; `now` is in seconds.
    mutating func measure(_ tasks: [TaskReport], at now: Double) -> [TaskReport] {
        self.starts = self.starts.filter { kind, start in
            tasks.contains {
                $0.kind == kind && $0.fraction >= start.task.fraction && $0.bytesDone >= start.task.bytesDone
            }
        }
        return tasks.map { task in
            let start = self.starts[task.kind] ?? (now, task)
            self.starts[task.kind] = start
            let seconds = now - start.time
            // The total of a repair is an estimate that changes, so the start is scaled to it.
            var first = start.task
            if task.partitions == 0 {
                first = task
                first.bytesDone = start.task.bytesDone
            }
            let done = task.fraction - first.fraction
            guard seconds > 0, done > 0 else { return task }
            var task = task
            task.bytesPerSecond = Double(task.bytesDone - start.task.bytesDone) / seconds
            if task.waitsFor == nil { task.secondsLeft = (1 - task.fraction) / done * seconds }
            return task
        }
    }
}
