import ArgumentParser
import Glibc
import Platform

@main
enum Program {
    /// Sets the allocator's bounds while the main thread is the only one: later it ignores them.
    @MainActor
    static func main() async {
        ProcessMemory.boundAllocator()
        await Triolet.main()
    }
}

/// The root command: one program for nodes, local clusters and administration.
struct Triolet: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "triolet",
        abstract: "An S3-compatible, replicated object store with server-side copies.",
        version: "triolet \(ProductVersion.text)",
        subcommands: [
            ServeCommand.self,
            ServerCommand.self,
            ClusterCommand.self,
            DemoCommand.self,
            EnvCommand.self,
            BenchCommand.self,
            StatusCommand.self, HealthCommand.self,
            KeyCommand.self,
            BucketCommand.self, QuotaCommand.self, SecretCommand.self, SettingsCommand.self,
            RecoverCommand.self, SalvageCommand.self,
            CopyCommand.self,
            RepairCommand.self,
            ScrubCommand.self,
            LayoutCommand.self,
            RingCommand.self,
            ConfigCommand.self,
            DevCertCommand.self,
            VersionCommand.self,
        ]
    )

    /// Runs the command and exits with the codes of ``Failure``.
    static func main() async {
        do {
            var command = try await self.asyncParseAsRoot()
            if var command = command as? any AsyncParsableCommand {
                try await command.run()
            } else {
                try command.run()
            }
        } catch let failure as Failure {
            Terminal.printError("triolet: \(failure)")
            Glibc.exit(failure.kind.rawValue)
        } catch  where self.exitCode(for: error) == .validationFailure {
            Terminal.printError(self.fullMessage(for: error))
            Glibc.exit(Failure.Kind.usage.rawValue)
        } catch {
            self.exit(withError: error)
        }
    }
}

/// Unbuffered output of commands; errors of closed streams are ignored.
enum Terminal {
    /// Writes a line to standard error.
    static func printError(_ line: String) {
        try? PlainFile.write(line + "\n", to: STDERR_FILENO)
    }

    /// Writes a line to standard output at once, also into a pipe.
    static func print(_ line: String) {
        try? PlainFile.write(line + "\n", to: STDOUT_FILENO)
    }
}
