import AdminAPI
import ArgumentParser
import CommandSupport

/// The verbs that show, resend and discard the events which were not delivered to a webhook.
extension WebhookCommand {

    /// The arguments that select one subscription: a bucket and a webhook.
    struct Selection: ParsableArguments {
        @Argument(help: "The bucket.", transform: BucketArgument.name) var bucket: String

        @Argument(help: "The webhook to which it subscribes.") var webhook: String

        @OptionGroup var port: AdminOption

        func page<Page>(of endpoint: EventsFeature.Endpoint<EmptyBody, Page>, after: String?) async throws -> Page {
            try await self.port.call(endpoint, of: self.bucket, self.webhook, query: after.map { "?after=" + $0 } ?? "")
        }

        /// Calls an endpoint once for each page of dead letters, and prints how many dead letters were removed.
        func removeAll(by endpoint: EventsFeature.Endpoint<EmptyBody, DeadLetterProgress>, as verb: String) async throws
        {
            var total = DeadLetterProgress()
            let progress = ProgressLine()
            repeat {
                let page = try await self.page(of: endpoint, after: total.next)
                total.removed += page.removed
                total.error = page.error ?? total.error
                total.next = page.next
                progress.show("\(total.removed) \(verb)")
            } while total.next != nil
            progress.clear()
            try self.port.print(total, ["dead letters \(verb): \(total.removed)"])
            if let error = total.error { throw Failure("the others are kept: \(error)") }
        }
    }

    struct Status: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "status",
            abstract: "Show each subscription, with its undelivered events.",
            discussion: "Exit code 3 if one has dead letters, or its last delivery has failed.",
            example: "webhook status"
        )

        @OptionGroup var port: AdminOption

        func run() async throws {
            let all = try await self.port.call(EventsFeature.subscriptions).subscriptions
            let rows = all.map { report -> [String] in
                [
                    report.bucket, report.webhook, "\(report.waiting)", "\(report.oldestSeconds) s",
                    "\(report.deadLetters)" + (report.deadLettersMax.map { " of \($0)" } ?? ""), report.error ?? "",
                ]
            }
            try self.port.print(
                all,
                [["bucket", "webhook", "waiting", "oldest", "dead letters", "last error"]] + rows,
                empty: "no subscriptions"
            )
            try ExitCode.degraded(if: all.contains { $0.deadLetters > 0 || $0.error != nil })
        }
    }

    struct Failed: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "failed",
            abstract: "List the dead letters of a subscription.",
            example: "webhook failed photos app"
        )

        @OptionGroup var selection: Selection

        func run() async throws {
            var after: String?
            repeat {
                let page = try await self.selection.page(of: EventsFeature.deadLetters, after: after)
                for letter in page.letters {
                    try self.selection.port.print(letter, ["\(letter.time)  \(letter.event)  \(letter.key)"])
                }
                after = page.next
            } while after != nil
        }
    }

    struct Resend: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "resend",
            abstract: "Send the dead letters again, and remove those that the receiver confirms.",
            example: "webhook resend photos app"
        )

        @OptionGroup var selection: Selection

        func run() async throws {
            try await self.selection.removeAll(by: EventsFeature.resendDeadLetters, as: "sent")
        }
    }

    struct Discard: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "discard",
            abstract: "Delete the dead letters of a subscription for good.",
            example: "webhook discard photos app --yes"
        )

        @OptionGroup var selection: Selection

        @Flag(help: "Also the events that are still retried.") var waiting = false

        @Flag(help: "Confirm that the receiver will never get them.") var yes = false

        func run() async throws {
            let selection = self.selection
            guard self.yes else {
                throw Failure("the receiver would never get these events (add --yes to confirm)", .usage)
            }
            guard self.waiting else {
                return try await selection.removeAll(by: EventsFeature.discardDeadLetters, as: "discarded")
            }
            _ = try await selection.port.call(EventsFeature.discardEvents, of: selection.bucket, selection.webhook)
            try selection.port.print(["discarded": "all"], ["dead letters and waiting events discarded"])
        }
    }
}
