import ArgumentParser
import CommandSupport
import Glibc
import NodeSettings
import UnixSignals

extension ClusterCommand {
    /// Runs a cluster in the foreground, as a container needs it.
    struct Run: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "run",
            abstract: "Start all nodes, and stop them at SIGTERM or Ctrl+C.",
            example: "cluster run --host 0.0.0.0"
        )

        @OptionGroup var location: Location
        @OptionGroup var shape: Shape

        @Option(help: "Address on which the S3 ports of a new cluster listen.") var host = "127.0.0.1"

        func run() async throws {
            // Nodes that end must not remain as zombies of the first process of a container.
            signal(SIGCHLD, SIG_IGN)
            let signals = await UnixSignalsSequence(trapping: .sigterm, .sigint)
            let directory = ClusterDirectory(self.location.directory)
            let cluster = try self.shape.openOrCreate(directory, host: self.host)
            ProductVersion.warnIfUnoptimized()
            try await cluster.up()
            for line in cluster.addressLines() { Terminal.print(line) }
            Terminal.print("Sign in to the console with: \(try cluster.consoleHint())")
            if Terminal.isInteractive {
                Terminal.print("export AWS_ACCESS_KEY_ID=\(ClientSettings.shellWord(cluster.root.accessKey))")
                Terminal.print("export AWS_SECRET_ACCESS_KEY=\(ClientSettings.shellWord(cluster.root.secretKey.text))")
            } else {
                Terminal.print(
                    "Print the root key with: triolet env --directory \(ClientSettings.shellWord(directory.path))"
                )
            }
            for await _ in signals { break }
            await cluster.down()
        }
    }
}
