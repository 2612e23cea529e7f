import ArgumentParser
import CommandSupport
import FoundationEssentials
import Logging
import NodeProcess
import NodeSettings

struct ConfigCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "config",
        abstract: "Validate the configuration of a node; list all settings.",
        verbs: [Check.self, Settings.self]
    )

    struct Check: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "check",
            abstract: "Validate the configuration and report all errors.",
            discussion: "With the arguments of \"triolet server\" it also reads the variables of MinIO.",
            example: "config check --config triolet.yaml\nconfig check server /data --console-address :9001"
        )

        @OptionGroup var options: NodeOptions

        func run() async throws {
            let arguments = self.options.settings
            let configuration =
                try arguments.first == "server" && self.options.config == nil
                ? ServerCommand.load(Array(arguments.dropFirst())) : self.options.load()
            try configuration.tls?.check()
            for entry in configuration.startupLog where entry.level >= .warning { Terminal.warn(entry.text) }
            Terminal.print(
                "valid configuration of node \(configuration.node.name)," + " \(configuration.peer.seeds.count) seeds"
            )
        }
    }

    struct Settings: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "settings",
            abstract: "Print all settings as Markdown tables.",
            example: "config settings"
        )

        func run() async throws { print(SettingsTable.markdown(), terminator: "") }
    }
}

/// Settings of a node on the command line.
struct NodeOptions: ParsableArguments {
    @Option(help: "YAML file with settings. Default: TRIOLET_CONFIG.") var config: String?

    @Argument(parsing: .allUnrecognized, help: ArgumentHelp("Further settings.", valueName: "--section-key value"))
    var settings: [String] = []

    func load() throws -> NodeConfiguration {
        do throws(ConfigurationError) {
            return try NodeConfiguration.load(
                flags: self.settings,
                environment: ProcessInfo.processInfo.environment,
                file: self.config,
                memoryLimit: MemoryBudget.limitOfControlGroup()
            )
        } catch {
            throw Failure("\(error)", .usage)
        }
    }
}
