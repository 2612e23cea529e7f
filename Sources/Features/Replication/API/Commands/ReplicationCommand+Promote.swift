import AdminAPI
import ArgumentParser
import CommandSupport
import SnapshotsAPI

extension ReplicationCommand {
    struct Promote: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "promote",
            abstract: "At the target: fail over. Return to a recovery point, and let clients write.",
            discussion: """
                It shows its plan first. It needs no source, and only a quorum of this cluster. \
                The replication ends for good; for a drill, fork a point instead.
                """,
            example: "replication promote photos --yes"
        )

        @OptionGroup var selection: Selection

        @Argument(help: "The name or version of the point. Default: the newest one.") var point: String?

        @Flag(help: "Take the bucket as it is; it may be damaged, not just behind.") var current = false

        @Flag(help: "Keep no snapshot of the present state; this works while a node is down.") var noUndo = false

        @Flag(help: "Confirm the promotion.") var yes = false

        func run() async throws {
            let port = self.selection.port
            let bucket = self.selection.bucket
            var request = PromoteRequest()
            request.point = self.point
            request.current = self.current
            request.undo = !self.noUndo
            let plan = try await port.send(request, to: ReplicationFeature.planPromotion, of: bucket).response
            // With `--json` the plan is printed only if no promotion follows, so that the output is one object.
            if !self.yes || !port.json {
                try port.print(plan, plan.lines + (port.json ? [] : try await self.changes(to: plan.point)))
            }
            guard self.yes else {
                throw Failure("nothing was changed in \(bucket) (add --yes to confirm)", .usage)
            }
            guard plan.point == nil || plan.canKeepUndo || self.noUndo else {
                throw Failure("nothing was changed in \(bucket) (add --no-undo, or start all nodes)")
            }
            request.point = plan.point
            let started = try await port.send(
                request,
                to: ReplicationFeature.promote,
                of: bucket,
                query: port.query(confirming: true)
            ).response
            let done = "\(bucket) is promoted: clients can write there now"
            guard let job = started.rollback else { return try port.print(started, [done]) }
            if let undo = job.undo, !port.json {
                Terminal.print("the state before this command is the snapshot \(undo)")
            }
            try await port.watch(job, writingTo: bucket)
            if !port.json { Terminal.print(done) }
        }

        /// Formats a table of the keys that have changed since a recovery point.
        private func changes(to point: String?) async throws -> [String] {
            guard let point else { return [] }
            do {
                let plan = try await self.selection.port.plan(
                    RollbackRequest(snapshot: point),
                    of: self.selection.bucket
                )
                return plan.table + plan.warnings.map { "warning: " + $0 }
            } catch let failure as Failure where failure.kind == .failed {
                return ["the changed keys cannot be listed: \(failure)"]
            }
        }
    }
}
