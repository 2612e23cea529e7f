import AdminAPI
import ArgumentParser
import CommandSupport

struct RemoteCommand: NounCommand {
    static let configuration = CommandConfiguration(
        commandName: "remote",
        abstract: "Name other S3 stores, for imports and for replication.",
        verbs: [Store.self, ListEntries<Self>.self, ShowEntry<Self>.self, Check.self, DeleteEntry<Self>.self]
    )

    static let noun = (singular: "remote", plural: "remotes", example: "old")
    static let loss = "forgets its key; buckets that use it go on with the next remote of that name"
    static let confirmsEachDeletion = false
    static let columns = ["remote", "url", "region", "access key"]

    static func rows(at port: AdminOption) async throws -> [(entry: RemoteDocument, cells: [String])] {
        try await port.call(RemotesFeature.remotes).remotes.map {
            ($0, [$0.name, $0.url, $0.region ?? "", $0.accessKey])
        }
    }

    static func delete(_ name: String, isConfirmed: Bool, at port: AdminOption) async throws {
        _ = try await port.call(RemotesFeature.deleteRemote, of: name, query: port.query(confirming: isConfirmed))
    }

    struct Store: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "set",
            abstract: "Try the key of a store, and keep it under a name; this replaces an old key.",
            example: "remote set old https://minio:9000 --access-key KEY --secret-file secret"
        )

        @Argument(help: "The name of the store in other commands.") var name: String

        @Argument(help: "Its address as the nodes reach it, such as https://minio.example:9000.") var url: String

        @Option(help: "A key that may read its buckets, or write to the targets among them.") var accessKey: String

        @Option(help: "File whose first line is the secret key.") var secretFile: String

        @Option(help: "Default: us-east-1, or the one that the store demands.") var region: String?

        @Option(help: "PEM file with the CA certificates to trust. Default: those of the system.") var caFile: String?

        @Flag(help: "Allow http:// to another machine, so that objects travel readable.") var allowHttp = false

        @OptionGroup var port: AdminOption

        func run() async throws {
            var remote = RemoteDocument(name: self.name, url: self.url, accessKey: self.accessKey)
            remote.secretKey = try ArgumentFile.secret(self.secretFile)
            remote.region = self.region
            remote.allowHttp = self.allowHttp
            remote.caCertificates = try self.caFile.map(ArgumentFile.text)
            let added = try await self.port.send(remote, to: RemotesFeature.addRemote).response
            try self.port.print(added, ["remote \(added.name): \(added.url) accepts the key"])
        }
    }

    struct Check: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "check",
            abstract: "Let a node try the key of a remote.",
            example: "remote check old"
        )

        @Argument(help: "Its name.") var name: String

        @OptionGroup var port: AdminOption

        func run() async throws {
            _ = try await self.port.call(RemotesFeature.checkRemote, of: self.name)
            try self.port.report("accepts the key", of: "remote", named: self.name)
        }
    }
}
