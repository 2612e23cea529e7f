import AdminAPI
import ArgumentParser
import CommandSupport

struct WebhookCommand: NounCommand {
    static let configuration = CommandConfiguration(
        commandName: "webhook",
        abstract: "Name receivers of events; show, resend and discard what they have not got.",
        verbs: [
            Store.self, ListEntries<Self>.self, Status.self, ShowEntry<Self>.self, Check.self, Failed.self, Resend.self,
            Discard.self, DeleteEntry<Self>.self,
        ],
        defaultVerb: Status.self
    )

    static let noun = (singular: "webhook", plural: "webhooks", example: "app")
    static let loss = "forgets its secrets; events wait for the next webhook of that name"
    static let confirmsEachDeletion = false
    static let columns = ["webhook", "url", "buckets", "retries", "arn"]

    static func rows(at port: AdminOption) async throws -> [(entry: WebhookDocument, cells: [String])] {
        try await port.call(EventsFeature.webhooks).webhooks.map {
            (
                $0,
                [
                    $0.name, $0.url ?? "", $0.bucketText, DurationText.setting(.seconds($0.retrySeconds ?? 0)),
                    $0.arn ?? "",
                ]
            )
        }
    }

    static func delete(_ name: String, isConfirmed: Bool, at port: AdminOption) async throws {
        _ = try await port.call(EventsFeature.deleteWebhook, of: name, query: port.query(confirming: isConfirmed))
    }

    struct Store: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "set",
            abstract: "Create a webhook, or change the given values of one.",
            example: "webhook set app https://app.example/events --bucket photos"
        )

        @Argument(help: "The name of the webhook in subscriptions and other commands.") var name: String

        @Argument(help: "The address to which nodes post, such as https://app.example/events.") var url: String?

        @Option(help: "A bucket that may subscribe, or 'logs-*', or '*'. Repeat it for all of them.") var bucket:
            [String] = []

        @Option(help: "The store for which the receiver was written. Default: amazon.") var format:
            WebhookDocument.Format?

        @Option(help: "File whose first line is the bearer token that the receiver expects.") var bearerFile: String?

        @Flag(help: "Send no bearer token any more. A new URL needs this or --bearer-file.") var noBearer = false

        @Option(help: "File with the signing secret, whsec_ and Base64. Default: a generated one.") var secretFile:
            String?

        @Option(help: "PEM file with the CA certificates to trust. Default: those of the system.") var caFile: String?

        @Option(help: "How long an event is retried before it is a dead letter. Default: 1h.") var retryFor: String?

        @Option(help: "The bound of the dead letters of each bucket. Default: 100000.") var deadLetters: Int?

        @OptionGroup var port: AdminOption

        func run() async throws {
            var webhook = WebhookDocument(name: self.name, url: self.url)
            webhook.buckets = self.bucket.isEmpty ? nil : self.bucket.map(BucketArgument.name)
            webhook.format = self.format
            webhook.token = try self.bearerFile.map(ArgumentFile.secret)
            if self.noBearer {
                guard webhook.token == nil else {
                    throw Failure("--no-bearer does not go with --bearer-file", .usage)
                }
                webhook.token = ""
            }
            webhook.signingSecret = try self.secretFile.map(ArgumentFile.secret)
            webhook.caCertificates = try self.caFile.map(ArgumentFile.text)
            webhook.deadLettersMax = self.deadLetters
            webhook.retrySeconds = try self.retryFor.map { try DurationText.seconds($0, of: "--retry-for") }
            let stored = try await self.port.send(webhook, to: EventsFeature.setWebhook).response
            var lines = ["webhook \(stored.name): \(stored.bucketText) may subscribe to \(stored.arn ?? "")"]
            if let secret = stored.signingSecret { lines.append("signing secret: \(secret)") }
            try self.port.print(stored, lines)
        }
    }

    struct Check: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "check",
            abstract: "Let a node send a test event to a webhook.",
            example: "webhook check app"
        )

        @Argument(help: "Its name.") var name: String

        @OptionGroup var port: AdminOption

        func run() async throws {
            _ = try await self.port.call(EventsFeature.checkWebhook, of: self.name)
            try self.port.report("has confirmed a test event", of: "webhook", named: self.name)
        }
    }
}

extension WebhookDocument {
    fileprivate var bucketText: String { (self.buckets ?? []).joined(separator: ", ") }
}

extension WebhookDocument.Format: ExpressibleByArgument {}
