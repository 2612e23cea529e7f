import ArgumentParser
import CommandSupport
import FoundationEssentials
import Logging
import NodeProcess
import NodeSettings
import Platform

struct ServeCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "serve",
        abstract: "Run one node until SIGTERM or SIGINT.",
        discussion: SettingsTable.help(),
        example: "serve --config /etc/triolet/triolet.yaml"
    )

    @Flag(help: "Print a newly generated root key, if standard output is a terminal.") var printNewKey = false

    @OptionGroup var options: NodeOptions

    func run() async throws {
        try await Self.run {
            var configuration = try self.options.load()
            configuration.printsNewRootKey = self.printNewKey
            return configuration
        }
    }

    /// Prepares the process for a node; call it before the first suspension.
    static func prepareProcess() {
        CrashReports.install(environment: ProcessInfo.processInfo.environment)
        ProcessLimits.raiseOpenFiles()
        GlobalExecutor.useEventLoops()
    }

    /// Runs the node of a configuration.
    static func run(_ load: () throws -> NodeConfiguration) async throws {
        self.prepareProcess()
        var configuration = try load()
        configuration.log.bootstrap(node: configuration.node.name)
        if !ProductVersion.isOptimized {
            configuration.startupLog.append(.warning(ProductVersion.unoptimizedWarning, [:]))
        }
        for entry in configuration.startupLog { entry.write(to: Logger(label: "triolet.node")) }
        #if INJECTED_BUGS
        let environment = ProcessInfo.processInfo.environment
        configuration = try InjectedBugs.inject(into: configuration, by: environment)
        #endif
        try await NodeProcess.run(configuration)
    }
}
