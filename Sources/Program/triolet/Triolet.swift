import Administration
import ArgumentParser
import CommandSupport
import EventsAPI
import Glibc
import IdentityAPI
import ImportAPI
import JobsAPI
import NodeProcess
import NodeSettings
import Platform
import RemotesAPI
import ReplicationAPI
import SnapshotsAPI
import WebsitesAPI

@main
enum Program {
    /// Sets the allocator's bounds while the main thread is the only one: later it ignores them.
    @MainActor
    static func main() async {
        ProcessMemory.boundAllocator()
        let code = await CommandContext.$localNodes.withValue(ThisMachine()) { await Triolet.execute() }
        // Not `exit`: it runs RocksDB's static destructors, and another thread that still uses or closes a database
        // would abort the process.
        LogOutput.standardError.flush()
        fflush(nil)
        _exit(code)
    }
}

/// The root command: one program for nodes, local clusters and administration.
///
/// Every command states its `commandName`. ArgumentParser would otherwise derive the names by reflection, which slows
/// down each start.
struct Triolet: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "triolet",
        abstract: "An S3-compatible, replicated object store with server-side copies.",
        discussion: """
            Commands are NOUN VERB, and a verb means the same under every noun.

            \(CommandConfiguration.examplesTitle)
              triolet cluster up
              triolet bucket create photos
              triolet cp cat.jpg s3://photos/
            """,
        version: "triolet \(ProductVersion.text)",
        groupedSubcommands: [
            CommandGroup(
                name: "Starter",
                subcommands: [
                    DemoCommand.self, ClusterCommand.self, EnvCommand.self, BenchCommand.self, VersionCommand.self,
                ]
            ),
            CommandGroup(
                name: "Object",
                subcommands: [
                    ListCommand.self, CopyCommand.self, MoveCommand.self, RemoveCommand.self, ConcatCommand.self,
                    JobsFeature.command(showing: NodeSelection.self),
                ]
            ),
            CommandGroup(
                name: "Bucket",
                subcommands: [BucketCommand.self, QuotaCommand.self] + SnapshotsFeature.commands
                    + RemotesFeature.commands + ImportFeature.commands + EventsFeature.commands
                    + ReplicationFeature.commands + WebsitesFeature.commands
            ),
            CommandGroup(
                name: "Security",
                subcommands: [KeyCommand.self] + IdentityFeature.commands + [
                    SecretCommand.self, EncryptionCommand.self, DevCertCommand.self,
                ]
            ),
            CommandGroup(
                name: "Node",
                subcommands: [
                    ServeCommand.self, ServerCommand.self, ConfigCommand.self, LayoutCommand.self, DiskCommand.self,
                    CodeCommand.self, MayStopCommand.self, RolloutCommand.self,
                ]
            ),
            CommandGroup(
                name: "Health",
                subcommands: [StatusCommand.self, HealthCommand.self, RepairCommand.self, ScrubCommand.self]
                    + Endpoints.reports.map { $0.commandType }
            ),
            CommandGroup(
                name: "Recovery",
                subcommands: [SettingsCommand.self, RecoverCommand.self, SalvageCommand.self]
            ),
        ]
    )

    /// The first two phrases are commands of release 0.2.0.
    static var grammar: CommandGrammar {
        CommandGrammar(
            of: Self.self,
            phrases: [
                (["copy", "list"], ["job", "list", "--copies"]), (["copy", "watch"], ["job", "watch", "--copies"]),
                (["events", "list"], ["webhook", "failed"]), (["events"], ["webhook"]),
                (["user", "create"], ["user", "set"]), (["mb"], ["bucket", "create"]), (["rb"], ["bucket", "delete"]),
            ]
        )
    }

    /// Runs the command of the process's arguments.
    ///
    /// - Returns: the exit code, one of ``Failure``.
    static func execute() async -> Int32 {
        var suggestion: String?
        do {
            let resolved = try self.grammar.resolve(MinIOOptions.commandFirst(Array(CommandLine.arguments.dropFirst())))
            suggestion = resolved.suggestion
            var command = try await self.asyncParseAsRoot(resolved.arguments)
            if var command = command as? any AsyncParsableCommand {
                try await command.run()
            } else {
                try command.run()
            }
            return 0
        } catch let failure as Failure {
            Terminal.printError("triolet: \(failure)")
            if let suggestion { Terminal.printError("triolet: \(suggestion)") }
            return failure.kind.rawValue
        } catch {
            // Help and the version arrive as errors, too.
            let code = self.exitCode(for: error)
            let message = self.fullMessage(for: error)
            if !message.isEmpty {
                code.isSuccess ? Terminal.print(message) : Terminal.printError(message)
            }
            if let suggestion, code == .validationFailure { Terminal.printError("triolet: \(suggestion)") }
            if message == self.configuration.version { ProductVersion.warnIfUnoptimized() }
            return code == .validationFailure ? Failure.Kind.usage.rawValue : code.rawValue
        }
    }
}
