import AdminAPI
import Administration
import ArgumentParser
import CommandSupport
import Coordinator
import EventsAPI
import FoundationEssentials
import Logging
import NodeSettings
import S3Gateway
import StoreModel

/// Runs one node with the arguments and environment variables of `minio server`.
///
/// Hidden, since `serve` is the command for everything else. Source: docs/tutorials/from-minio.md.
struct ServerCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "server",
        abstract: "Run one node with the arguments of MinIO.",
        example: "server /data --console-address :9001",
        shouldDisplay: false
    )

    @Argument(parsing: .captureForPassthrough, help: "Arguments of \"minio server\".") var arguments: [String] = []

    func run() async throws {
        if ["-h", "--help"].contains(where: self.arguments.contains) {
            throw CleanExit.helpRequest(self)
        }
        try await ServeCommand.run { try Self.load(self.arguments) }
    }

    /// Reads the arguments after `server`, and the environment.
    static func load(_ arguments: [String]) throws(Failure) -> NodeConfiguration {
        let options = MinIOOptions(arguments: arguments, environment: ProcessInfo.processInfo.environment)
        do { return try options.configuration() } catch { throw Failure("\(error)", .usage) }
    }
}

extension MinIOOptions {

    /// - Throws: all errors of the options and of the settings together.
    func configuration() throws(ConfigurationError) -> NodeConfiguration {
        var configuration: NodeConfiguration
        do throws(ConfigurationError) {
            configuration = try .load(
                flags: self.flags,
                environment: self.environment,
                memoryLimit: MemoryBudget.limitOfControlGroup()
            )
        } catch { throw ConfigurationError(errors: self.errors + error.errors.map(self.named)) }
        guard self.errors.isEmpty else { throw ConfigurationError(errors: self.errors) }
        for (name, url, token) in self.webhooks {
            var webhook = WebhookDocument(name: name, url: url)
            webhook.buckets = ["*"]
            webhook.token = token
            webhook.format = .minio
            do throws(AdminError) {
                configuration.fixedWebhooks[name] = try WebhookRecord(checking: webhook)
            } catch {
                throw ConfigurationError(errors: ["MINIO_NOTIFY_WEBHOOK_* of \(name): \(error.message)"])
            }
        }
        configuration.printsNewRootKey = true

        configuration.startupLog += self.warnings + self.log()
        return configuration
    }

    /// Adds MinIO's names of the settings that an error is about.
    private func named(_ error: String) -> String {
        let names = self.aliases.filter { $0.isNamed(in: error) }.map(\.name)
        return names.isEmpty ? error : error + " (given as \(names.joined(separator: ", ")))"
    }

    /// What an operator has to know of these options, once per start.
    private func log() -> [LogEntry] {
        var lines = self.aliases.map { alias in
            LogEntry.info("option of MinIO translated", ["option": "\(alias.name)", "setting": "\(alias.setting)"])
        }
        lines += self.ignored.map { name in
            .warning("option of MinIO ignored: it has no equivalent", ["option": "\(name)"])
        }
        if !self.aliases.contains(where: { $0.setting == "root.access_key" }),
            self.environment["TRIOLET_ROOT_ACCESS_KEY"] == nil
        {
            lines.append(
                .warning(
                    "no root key given: a generated one is used, not MinIO's minioadmin",
                    ["hint": "set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD"]
                )
            )
        }
        return lines
    }
}
