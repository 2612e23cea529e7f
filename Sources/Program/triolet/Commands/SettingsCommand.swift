import AdminAPI
import Administration
import ArgumentParser
import CommandSupport
import FoundationEssentials
import NodeSettings

struct SettingsCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "settings",
        abstract: "Export and import keys, identities, buckets with their rules, and quotas.",
        verbs: [Export.self, Import.self]
    )

    struct Export: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "export",
            abstract: "Write them to a file that only its owner can read: it has secret keys.",
            example: "settings export settings.json"
        )

        @Argument(help: "The file; an earlier export is replaced, but no other file.") var file: String

        @OptionGroup var port: AdminOption

        func run() async throws {
            guard self.file != "-" else { throw ValidationError("expected the name of a file") }
            if FileManager.default.fileExists(atPath: self.file), (try? SettingsDocument(path: self.file)) == nil {
                throw Failure("\(self.file) exists and is no export: choose another name", .usage)
            }

            let document: SettingsDocument = try await self.port.call(Endpoints.exportSettings)
            try document.write(to: self.file)
            try self.port.print(["exported": "\(document)"], ["exported \(document)"])
        }
    }

    struct Import: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "import",
            abstract: "Show what differs in a file, and apply the named entries; in a new cluster all.",
            example: "settings import settings.json --entry bucket/photos"
        )

        /// Buckets in one request, whose body has at most 2 MiB.
        private static let bucketsMax = 3

        @Argument(help: "A file of settings export.") var file: String

        @Option(help: "An entry to apply, such as bucket/photos, 'key/*' or '*'; may be repeated.") var entry:
            [String] = []

        @Flag(help: "Only show what differs.") var dryRun = false

        @Option(help: "Apply identities and webhooks under this name, and withdraw those that its last file had.")
        var managedAs: String?

        @OptionGroup var port: AdminOption

        private struct Report: Encodable {
            let changes: [SettingsPlan.Change]
            var imported: String?
        }

        private struct ManagedResult: Encodable {
            let imported: String
            let withdrawn: [String]
        }

        func validate() throws {
            guard self.managedAs == nil || self.entry.isEmpty && !self.dryRun else {
                throw ValidationError("--managed-as goes with neither --entry nor --dry-run")
            }
        }

        func run() async throws {
            var document = try SettingsDocument(path: self.file)
            if let manager = self.managedAs {
                let withdrawn = try await self.port.send(document, to: Endpoints.manageSettings, of: manager)
                    .response.withdrawn
                return try self.port.print(
                    ManagedResult(imported: "\(document)", withdrawn: withdrawn),
                    ["imported \(document)"] + withdrawn.map { "withdrawn: \(Terminal.printable($0))" }
                )
            }
            document.entries = self.entry.isEmpty ? nil : self.entry
            let present: SettingsDocument = try await self.port.call(Endpoints.exportSettings)
            let plan: SettingsPlan
            do throws(AdminError) { plan = try SettingsPlan(importing: document, into: present) } catch {
                throw Failure(Terminal.printable(error.message), .usage)
            }
            var report = Report(changes: plan.changes)
            let lines = plan.changes.isEmpty ? ["the cluster has all that the file has"] : Self.lines(of: plan)
            guard !self.dryRun, !plan.needsEntries else {
                try self.port.print(report, lines)
                if self.dryRun { return }
                throw Failure(
                    "nothing was changed: the file may undo later deletions and revocations, so name each entry to"
                        + " apply (--entry NAME), or all (--entry '*')",
                    .usage
                )
            }
            do { try await self.send(plan.selection) } catch {
                Terminal.printError("The import may be incomplete. Mend the cause, and repeat it with --entry.")
                throw error
            }
            report.imported = "\(plan.selection)"
            try self.port.print(report, lines + ["imported \(plan.selection)"])
        }

        private static func lines(of plan: SettingsPlan) -> [String] {
            let rows = plan.changes.map { change in
                [
                    Terminal.printable(change.entry), change.isSelected ? "apply" : "skip",
                    (change.fields.isEmpty ? "missing here" : change.fields.joined(separator: ", "))
                        + (change.becomesPublic ? "; BECOMES PUBLIC" : ""),
                ]
            }
            return TextTable.lines([["entry", "plan", "differs"]] + rows)
        }

        private func send(_ document: SettingsDocument) async throws {
            let progress = ProgressLine()
            defer { progress.clear() }
            var part = document
            part.buckets = []
            part.domains = nil
            try await self.port.send(part, to: Endpoints.importSettings)
            part.keys = []
            part.identities = nil
            part.webhooks = nil
            part.quotas = []
            for start in stride(from: 0, to: document.buckets.count, by: Self.bucketsMax) {
                progress.show(ProgressLine.bar(Double(start) / Double(document.buckets.count)))
                part.buckets = Array(document.buckets[start...].prefix(Self.bucketsMax))
                try await self.port.send(part, to: Endpoints.importSettings)
            }
            // Domains come last, because they need their buckets.
            guard document.domains != nil else { return }
            part.buckets = []
            part.domains = document.domains
            try await self.port.send(part, to: Endpoints.importSettings)
        }
    }
}

extension SettingsDocument {
    fileprivate init(path: String) throws(Failure) {
        let bytes = Array(try ArgumentFile.text(path).utf8)
        do { self = try AdminJSON.decode(Self.self, input: bytes) } catch {
            throw Failure(Terminal.printable("\(path) is no valid export of settings: \(error.message)"), .usage)
        }
    }

    func write(to path: String) throws {
        do {
            try SecretFile.create(
                path,
                String(
                    decoding: try AdminJSON.encode(self, as: [.prettyPrinted, .withoutEscapingSlashes]),
                    as: UTF8.self
                )
            )
        } catch { throw Failure("\(error)") }
    }
}
