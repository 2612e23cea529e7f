import AdminAPI
import ArgumentParser
import CommandSupport

struct RemoteCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "remote",
        abstract: "Name other S3 stores, for imports and for replication.",
        subcommands: [Add.self, List.self, Delete.self]
    )

    struct Add: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "add",
            abstract: "Try the key of a store, and keep it under a name; this replaces an old key."
        )

        @Argument(help: "The name of the store in other commands.") var name: String

        @Argument(help: "Its address as the nodes reach it, such as https://minio.example:9000.") var url: String

        @Option(help: "A key that may read its buckets, or write to the targets among them.") var accessKey: String

        @Option(help: "File whose first line is the secret key.") var secretFile: String

        @Option(help: "Default: us-east-1, or the one that the store demands.") var region: String?

        @Option(help: "PEM file with the authorities to trust. Default: those of the system.") var caFile: String?

        @OptionGroup var port: AdminOption

        func run() async throws {
            var remote = RemoteDocument(name: self.name, url: self.url, accessKey: self.accessKey)
            remote.secretKey = try ArgumentFile.secret(self.secretFile)
            remote.region = self.region
            remote.authorities = try self.caFile.map(ArgumentFile.text)
            let added = try await self.port.send(remote, to: RemotesFeature.addRemote).response
            try self.port.print(added, ["remote \(added.name): \(added.url) accepts the key"])
        }
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(commandName: "list", abstract: "List all remotes.")

        @OptionGroup var port: AdminOption

        func run() async throws {
            let remotes = try await self.port.call(RemotesFeature.remotes).remotes
            let rows = remotes.map { [$0.name, $0.url, $0.region ?? "", $0.accessKey] }
            try self.port.print(remotes, [["remote", "url", "region", "access key"]] + rows, empty: "no remotes")
        }
    }

    struct Delete: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "delete",
            abstract: "Forget a remote and its key; what uses it fails until it is added again."
        )

        @Argument(help: "Its name.") var name: String

        @Flag(help: "Confirm it although buckets use it; they go on with the next remote of this name.") var yes = false

        @OptionGroup var port: AdminOption

        func run() async throws {
            _ = try await self.port.call(
                RemotesFeature.deleteRemote,
                of: self.name,
                query: self.port.query(confirming: self.yes)
            )
            try self.port.print(["deleted": self.name], ["remote \(self.name): deleted"])
        }
    }
}
