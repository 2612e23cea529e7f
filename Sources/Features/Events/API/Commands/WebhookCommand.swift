import AdminAPI
import ArgumentParser
import CommandSupport

struct WebhookCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "webhook",
        abstract: "Name receivers of events, and the buckets that may subscribe to them.",
        subcommands: [Add.self, List.self, Delete.self]
    )

    struct Add: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "add",
            abstract: "Create a webhook, or change the given values of one.",
            aliases: ["set"]
        )

        @Argument(help: "The name of the webhook in subscriptions and other commands.") var name: String

        @Argument(help: "The address to which nodes post, such as https://app.example/events.") var url: String?

        @Option(help: "A bucket that may subscribe, or 'logs-*', or '*'. Repeat it for all of them.") var bucket:
            [String] = []

        @Option(help: "File whose first line is the bearer token that the receiver expects.") var bearerFile: String?

        @Flag(help: "Send no bearer token any more. A new URL needs this or --bearer-file.") var noBearer = false

        @Option(help: "File with the signing secret, whsec_ and Base64. Default: a generated one.") var secretFile:
            String?

        @Option(help: "PEM file with the authorities to trust. Default: those of the system.") var caFile: String?

        @Option(help: "How long an event is retried before it is a dead letter. Default: 1h.") var retryFor: String?

        @Option(help: "The bound of the dead letters of each bucket. Default: 100000.") var deadLetters: Int?

        @OptionGroup var port: AdminOption

        func run() async throws {
            var webhook = WebhookDocument(name: self.name, url: self.url)
            webhook.buckets = self.bucket.isEmpty ? nil : self.bucket
            webhook.token = try self.bearerFile.map(ArgumentFile.secret)
            if self.noBearer {
                guard webhook.token == nil else {
                    throw Failure("--no-bearer does not go with --bearer-file", .usage)
                }
                webhook.token = ""
            }
            webhook.signingSecret = try self.secretFile.map(ArgumentFile.secret)
            webhook.authorities = try self.caFile.map(ArgumentFile.text)
            webhook.deadLettersMax = self.deadLetters
            webhook.retrySeconds = try self.retryFor.map {
                guard let time = DurationText.duration($0) else {
                    throw ValidationError("invalid --retry-for (expected for example 30m or 72h)")
                }
                return Int(time.components.seconds)
            }
            let stored = try await self.port.send(webhook, to: EventsFeature.setWebhook).response
            var lines = ["webhook \(stored.name): \(stored.bucketText) may subscribe to \(stored.arn ?? "")"]
            if let secret = stored.signingSecret { lines.append("signing secret: \(secret)") }
            try self.port.print(stored, lines)
        }
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(commandName: "list", abstract: "List all webhooks.")

        @OptionGroup var port: AdminOption

        func run() async throws {
            let webhooks = try await self.port.call(EventsFeature.webhooks).webhooks
            let rows = webhooks.map {
                [
                    $0.name, $0.url ?? "", $0.bucketText, DurationText.setting(.seconds($0.retrySeconds ?? 0)),
                    $0.arn ?? "",
                ]
            }
            try self.port.print(
                webhooks,
                [["webhook", "url", "buckets", "retries", "arn"]] + rows,
                empty: "no webhooks"
            )
        }
    }

    struct Delete: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "delete",
            abstract: "Forget a webhook and its secrets."
        )

        @Argument(help: "Its name.") var name: String

        @Flag(help: "Confirm it although buckets subscribe to it.") var yes = false

        @OptionGroup var port: AdminOption

        func run() async throws {
            _ = try await self.port.call(
                EventsFeature.deleteWebhook,
                of: self.name,
                query: self.port.query(confirming: self.yes)
            )
            try self.port.print(["deleted": self.name], ["webhook \(self.name): deleted"])
        }
    }
}

extension WebhookDocument {
    fileprivate var bucketText: String { (self.buckets ?? []).joined(separator: ", ") }
}
