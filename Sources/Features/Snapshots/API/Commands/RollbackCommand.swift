import ArgumentParser
import CommandSupport
import StoreModel

struct RollbackCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rollback",
        abstract: "Restore keys to what a snapshot has; keys that it lacks are deleted.",
        discussion: """
            It shows its plan first. Stop the clients of these keys: their writes are refused \
            meanwhile. The job goes on if this command ends.
            """,
        example: "snapshot rollback photos monday --prefix 2026/ --dry-run"
    )

    @Argument(help: "The bucket.", transform: BucketArgument.name) var bucket: String
    @Argument(help: "The name or version of the snapshot.") var snapshot: String
    @Option(help: "Only the keys of this folder.") var prefix: String?
    @Option(help: "Only this key.") var key: String?
    @Flag(help: "Keep no snapshot of the present state; this works while a node is down.") var noUndo = false
    @Flag(help: "Also restore old grants and tags, which may make objects public again.") var restoreRights = false
    @Flag(help: "Only show the plan.") var dryRun = false
    @Flag(help: "Confirm the rollback.") var yes = false
    @OptionGroup var port: AdminOption

    func run() async throws {
        var request = RollbackRequest(snapshot: self.snapshot)
        request.prefix = self.prefix
        request.key = self.key
        request.undo = !self.noUndo
        request.restoreRights = self.restoreRights
        let starts = self.yes && !self.dryRun
        do {
            let plan = try await self.port.plan(request, of: self.bucket)
            // With --json the command prints only one object, so the plan is left out if the job's report follows.
            if !starts || !self.port.json { try self.port.print(plan, Self.lines(plan)) }
            plan.warnings.forEach(Terminal.warn)
        } catch let failure as Failure where starts && failure.kind == .failed {
            // A damaged record makes the plan fail. The rollback can still run: the job reports that key and restores
            // the others.
            Terminal.warn("there is no plan: \(failure)")
        }
        guard starts else {
            if self.dryRun { return }
            throw Failure("nothing was changed in \(self.bucket) (add --yes to confirm)", .usage)
        }
        let job = try await self.port.send(request, to: SnapshotsFeature.rollBack, of: self.bucket).response
        if let undo = job.undo, !self.port.json {
            Terminal.print("the state before is the snapshot \(undo)")
        }
        try await self.port.watch(job, writingTo: self.bucket)
    }

    private static func lines(_ plan: RollbackPlan) -> [String] {
        guard !plan.folders.isEmpty else { return plan.table }
        return plan.table + [
            "The newest write to these keys is from \(Terminal.time(plan.newestWrite)).",
            "Stop the clients of these keys first, and start them anew afterwards.",
        ]
    }
}

extension AdminOption {
    /// Requests all pages of the plan of a rollback, and adds them up.
    package func plan(_ request: RollbackRequest, of bucket: String) async throws -> RollbackPlan {
        let line = ProgressLine()
        defer { line.clear() }
        var request = request
        var plan = RollbackPlan()
        var places: [ExactText: Int] = [:]
        repeat {
            let page = try await self.send(request, to: SnapshotsFeature.planRollback, of: bucket).response
            for folder in page.folders {
                guard let place = places[ExactText(folder.name)] else {
                    places[ExactText(folder.name)] = plan.folders.count
                    plan.folders.append(folder)
                    continue
                }
                plan.folders[place].restoredKeys += folder.restoredKeys
                plan.folders[place].deletedKeys += folder.deletedKeys
            }
            plan.newestWrite = [plan.newestWrite, page.newestWrite].compactMap(\.self).max()
            plan.warnings += page.warnings.filter { !plan.warnings.contains($0) }
            line.show("planning: \(plan.folders.count) folders")
            request.after = page.next
        } while request.after != nil
        return plan
    }
}

extension RollbackPlan {
    /// The most folders that a plan lists as text; the plan's JSON lists all folders.
    private static let shownFolders = 40

    /// The lines of a table that shows, for each folder, how many keys the rollback would change.
    package var table: [String] {
        guard !self.folders.isEmpty else { return ["no key differs from the snapshot"] }
        func row(_ title: String, of folders: some Sequence<RollbackPlan.Folder>) -> [String] {
            let restored = folders.reduce(0) { $0 + $1.restoredKeys }
            let deleted = folders.reduce(0) { $0 + $1.deletedKeys }
            return [Terminal.printable(title), "\(restored)", "\(deleted)"]
        }
        var rows = [["folder", "keys to restore", "keys to delete"]]
        rows += self.folders.prefix(Self.shownFolders).map {
            row($0.name.isEmpty ? "(no folder)" : $0.name, of: [$0])
        }
        let others = self.folders.dropFirst(Self.shownFolders)
        if !others.isEmpty { rows.append(row("(\(others.count) more folders)", of: others)) }
        if self.folders.count > 1 { rows.append(row("(all)", of: self.folders)) }
        return TextTable.lines(rows)
    }
}
