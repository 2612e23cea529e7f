import ArgumentParser
import CommandSupport
import FoundationEssentials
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
            example: "config check --config triolet.yaml"
        )

        @OptionGroup var options: NodeOptions

        func run() async throws {
            let configuration = try self.options.load()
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
