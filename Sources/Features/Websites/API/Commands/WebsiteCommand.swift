import ArgumentParser
import CommandSupport

struct WebsiteCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "website",
        abstract: "Serve a bucket as a web site, and publish it atomically.",
        discussion: "The nodes serve sites on the port of the setting website.listen, which is off by default.",
        verbs: [
            Enable.self, Publish.self, Unpublish.self, Show.self, List.self, AddDomain.self, RemoveDomain.self,
            Disable.self,
        ]
    )

    struct Enable: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "enable",
            abstract: "Set up the web site of a bucket; only --public changes who may read it.",
            example: "website enable blog --public"
        )

        @Argument(help: "The bucket.", transform: BucketArgument.name) var bucket: String
        @Option(help: "The index document of each folder. Default: as it is, or index.html.") var index: String?
        @Option(help: "The key of the error page, or '' for none. Default: as it is, or 404.html.") var error: String?
        @Flag(name: .customLong("public"), help: "Allow s3:GetObject on all objects to everyone.") var isPublic = false
        @Flag(help: "Confirm --public for a bucket that has objects.") var yes = false
        @OptionGroup var port: AdminOption

        func run() async throws {
            if self.isPublic {
                let isPublished = try await self.port.call(WebsitesFeature.website, of: self.bucket).snapshot != nil
                Terminal.warn(WebsitesFeature.exposure(of: self.bucket, isPublished: isPublished))
            }
            let request = WebsiteRequest(
                indexDocument: self.index,
                errorDocument: self.error,
                makePublic: self.isPublic
            )
            let query = self.port.query(confirming: self.yes)
            let report: WebsiteReport
            do {
                report = try await self.port.send(request, to: WebsitesFeature.enable, of: self.bucket, query: query)
                    .response
            } catch let failure as Failure where "\(failure)".hasSuffix("add --yes to confirm") {
                // The node's message would repeat the warning above.
                throw Failure("nothing was changed, since \(self.bucket) has objects: add --yes to confirm", .usage)
            }
            try self.port.print(report, saying: ["enabled the web site of \(self.bucket)"] + report.urls)
        }
    }

    struct Publish: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "publish",
            abstract: "Serve the bucket as it is now; later uploads show after the next publish.",
            example: "website publish blog"
        )

        @Argument(help: "The bucket.", transform: BucketArgument.name) var bucket: String
        @Option(help: "Serve this existing snapshot: its name or version. Default: a new one, which needs all nodes.")
        var snapshot: String?
        @Option(help: "Keep so many of the snapshots that publish has created, and delete the others. Default: 5.")
        var keep: Int?
        @OptionGroup var port: AdminOption

        func run() async throws {
            let request = PublicationRequest(snapshot: self.snapshot, keep: self.keep)
            let report = try await self.port.send(request, to: WebsitesFeature.publish, of: self.bucket).response
            let pruned = report.pruned.map { "deleted \($0)" }
            let back = report.previous.map { ["go back with: triolet website publish \(self.bucket) --snapshot \($0)"] }
            let lines = ["published \(report.snapshot ?? "")"] + pruned + report.urls + (back ?? [])
            try self.port.print(report, saying: lines)
        }
    }

    struct Unpublish: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "unpublish",
            abstract: "Serve the bucket's present objects again; the snapshots stay.",
            example: "website unpublish blog"
        )

        @Argument(help: "The bucket.", transform: BucketArgument.name) var bucket: String
        @Flag(help: "Confirm that the drafts in a public bucket become public.") var yes = false
        @OptionGroup var port: AdminOption

        func run() async throws {
            let query = self.port.query(confirming: self.yes)
            let report = try await self.port.call(WebsitesFeature.unpublish, of: self.bucket, query: query)
            let served =
                "the site now serves the present objects (take it offline with: triolet website disable \(self.bucket))"
            try self.port.print(report, saying: [report.isEnabled ? served : "no snapshot is published"])
        }
    }

    struct Show: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "show",
            abstract: "Show the web site of a bucket.",
            example: "website show blog"
        )

        @Argument(help: "The bucket.", transform: BucketArgument.name) var bucket: String
        @OptionGroup var port: AdminOption

        func run() async throws {
            let report = try await self.port.call(WebsitesFeature.website, of: self.bucket)
            let facts: [(String, String?)] = [
                ("serves", report.served), ("snapshot", report.snapshot),
                ("published", report.published.map(Terminal.time)),
                ("public", report.isPublic ? "yes" : "no"), ("index document", report.indexDocument),
                ("error document", report.errorDocument),
                ("routing rules", report.routingRules > 0 ? "\(report.routingRules)" : nil),
            ]
            let rows = facts.compactMap { name, value in value.map { [name, Terminal.printable($0)] } }
            let addresses = report.domains.map { ["domain", $0] } + report.urls.map { ["address", $0] }
            try self.port.print(report, TextTable.lines(rows + addresses))
        }
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List the web sites and their domains.",
            example: "website list"
        )

        @OptionGroup var port: AdminOption

        func run() async throws {
            let list = try await self.port.call(WebsitesFeature.websites)
            let rows = list.websites.map {
                [
                    $0.bucket, $0.served, $0.snapshot ?? "-", $0.isPublic ? "yes" : "no",
                    $0.domains.joined(separator: " "),
                ]
            }
            try self.port.print(
                list.websites,
                [["bucket", "serves", "snapshot", "public", "domains"]] + rows,
                empty: "no web sites"
            )
            for orphan in list.orphanedDomains {
                Terminal.warn("the domain \(orphan.domain) answers 404: its bucket \(orphan.bucket) was deleted")
            }
        }
    }

    struct AddDomain: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "add-domain",
            abstract: "Give a domain to a bucket; a later bucket of that name does not inherit it.",
            example: "website add-domain blog www.example.com"
        )

        @Argument(help: "The bucket.", transform: BucketArgument.name) var bucket: String
        @Argument(help: "The host name, without a port.") var domain: String
        @OptionGroup var port: AdminOption

        func run() async throws {
            let document = DomainDocument(domain: self.domain, bucket: self.bucket)
            try await self.port.send(document, to: WebsitesFeature.addDomain)
            try self.port.print(document, ["\(self.domain) stands for the web site of \(self.bucket)"])
        }
    }

    struct RemoveDomain: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "remove-domain",
            abstract: "Take a domain from the bucket that has it.",
            example: "website remove-domain www.example.com"
        )

        @Argument(help: "The host name.") var domain: String
        @OptionGroup var port: AdminOption

        func run() async throws {
            _ = try await self.port.call(WebsitesFeature.removeDomain, of: self.domain)
            try self.port.print(["removed": self.domain], ["removed \(self.domain)"])
        }
    }

    struct Disable: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "disable",
            abstract: "Delete the website configuration with its rules, and undo --public.",
            example: "website disable blog"
        )

        @Argument(help: "The bucket.", transform: BucketArgument.name) var bucket: String
        @OptionGroup var port: AdminOption

        func run() async throws {
            let report = try await self.port.call(WebsitesFeature.disable, of: self.bucket)
            try self.port.print(report, saying: ["disabled the web site of \(self.bucket)"])
        }
    }
}

extension WebsiteReport {
    /// What visitors get, in a few words.
    fileprivate var served: String {
        guard self.isEnabled else { return "nothing" }
        if self.awaitsPublication { return "nothing, until it is published" }
        if let host = self.redirectsTo { return "redirects to \(host)" }
        return self.snapshot == nil ? "the present objects" : "a snapshot"
    }
}

extension AdminOption {
    /// Prints the result of a change, and its warnings.
    fileprivate func print(_ report: WebsiteReport, saying lines: [String]) throws {
        try self.print(report, lines)
        for warning in report.warnings { Terminal.warn(Terminal.printable(warning)) }
    }
}
