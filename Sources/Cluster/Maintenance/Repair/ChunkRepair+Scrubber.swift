import ChunkClient
import Logging
import PeerProtocol
import Runtime

/// Background scrubber: reads and verifies every chunk of the local node once per `chunkScrubPeriod`.
///
/// Latent sector errors surface only when data is read, and a second failure before the first is noticed loses the
/// chunk. Damaged chunks are queued for repair. The steps are spread over half the period, and all disks share each
/// one.
/// Source: docs/protocol/background-work.md.
extension ChunkRepair {
    /// Bytes of one step at least: a small node completes a pass at once.
    private static let stepBytesMin: UInt64 = 4 << 20

    /// Bytes of one step at most for each disk: a spinning one reads fewer during a pause.
    private static let stepBytesMaxPerDisk: UInt64 = 4 << 30

    /// Bytes of one step of a requested pass for each disk: a second or two of a spinning one.
    private static let forcedBytesPerDisk: UInt64 = 256 << 20

    /// Pause between two steps of a pass that an operator has requested.
    private static let forcedPause = Duration.milliseconds(10)

    /// Verifies some chunks in each step.
    struct ScrubWorker: WakeableWorker {
        let name = "scrub-chunks"
        let repair: ChunkRepair

        private var pause: Duration { self.repair.settings.chunkScrubPause }

        var firstPause: Duration { self.repair.scrubStatus.isForced ? .seconds(1) : self.pause }
        var isRequested: Bool { self.repair.state.update { $0.isScrubRequested } }

        func step() async -> NextStep {
            let start = self.repair.environment.time.now
            guard !self.repair.isAheadOfSchedule(), await self.repair.scrubStep() != nil else {
                return .after(self.pause)
            }
            guard !self.repair.scrubStatus.isForced else { return .after(ChunkRepair.forcedPause) }
            // The time of a step counts as a part of the pause, so that busy disks keep the period.
            let elapsed = self.repair.environment.time.now.elapsed(since: start)
            return .after(max(ChunkRepair.forcedPause, self.pause - elapsed))
        }
    }

    /// Whether the last pass ended early: the next one waits for the rest of the time.
    private func isAheadOfSchedule() -> Bool {
        let status = self.scrubStatus
        guard !status.isForced, status.passes > 0 else { return false }
        let period = self.settings.chunkScrubPeriod.wholeMicroseconds / 2
        return status.passBytes == 0 && self.environment.time.wallMicroseconds < status.lastEnd + period
    }

    /// One step: verifies some chunks, and queues the damaged ones for repair.
    ///
    /// - Returns: true at the end of a pass, or if the local node fails to read.
    @discardableResult
    package func scrubChunks() async -> Bool { await self.scrubStep()?.isLast ?? true }

    /// - Returns: nil if the local node fails to read. A requested pass then stays in progress, so that an operator who
    ///   waits for it does not take it for complete.
    private func scrubStep() async -> ScrubbedPage? {
        let (before, requests, startsOver) = self.state.update {
            ($0.scrub, $0.scrubRequests, $0.isScrubRequested)
        }
        let disks = self.local.condition.disks
        let bytes =
            before.isForced
            ? Self.forcedBytesPerDisk * UInt64(disks)
            : Self.stepBytes(of: before.totalBytes, disks: disks, self.settings)
        let scrubbed = await self.logger.attempt("scrub chunks") {
            try await self.local.scrubChunks(ScrubRequest(bytes: bytes, startsOver: startsOver))
        }
        guard let page = scrubbed else { return nil }
        for chunk in page.damaged { self.queue.add(chunk, at: self.local.id, .scrub) }
        self.instruments.record(page)
        self.instruments.recordCorrupt(page.damaged.count, foundBy: .scrub)
        let status = self.state.update { state in
            state.scrubRequestsBegun = max(state.scrubRequestsBegun, requests)
            state.scrub.passBytes = page.isLast ? 0 : page.passBytes
            state.scrub.totalBytes = page.totalBytes
            state.scrub.damaged += page.damaged.count
            if page.isLast {
                state.scrub.passes += 1
                state.scrub.lastEnd = self.environment.time.wallMicroseconds
                if !state.isScrubRequested { state.scrub.isForced = false }
            }
            return state.scrub
        }
        await self.storeScrubRequest()
        if page.isLast, page.passBytes > 0 {
            self.logger.info(
                "scrub completed: all chunks of this node verified",
                metadata: [
                    "bytes": "\(page.passBytes)",
                    "chunks.damaged.total": "\(status.damaged)",
                ]
            )
        }
        return page
    }

    /// Makes it durable whether a scrub at full speed is in progress, so that a restart resumes it.
    package func storeScrubRequest() async {
        await self.local.repairRow.change { record in
            let state = self.state.update { $0 }
            record.isScrubForced = state.scrub.isForced
            record.isScrubPending = state.isScrubRequested
        }
    }

    /// The bytes to read in one step so that a pass takes half the period: a node that is down half the time still
    /// verifies all chunks within it.
    static func stepBytes(of total: UInt64, disks: Int, _ settings: MaintenanceSettings) -> UInt64 {
        let period = max(1, settings.chunkScrubPeriod.wholeMicroseconds)
        let pause = settings.chunkScrubPause.wholeMicroseconds
        let share = min(1, 2 * Double(pause) / Double(period))
        let bytes = max(UInt64(Double(total) * share), Self.stepBytesMin)
        return min(bytes, Self.stepBytesMaxPerDisk * UInt64(disks))
    }
}
