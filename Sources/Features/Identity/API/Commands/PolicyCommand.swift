import AdminAPI
import AdminCore
import ArgumentParser
import CommandSupport
import S3Protocol

struct PolicyCommand: IdentityCommand {
    static let configuration = CommandConfiguration(
        commandName: "policy",
        abstract: "Manage the policies of users, groups and roles; explain a decision.",
        verbs: [
            Store.self, ListEntries<Self>.self, Show.self, Attach.self, Detach.self, Explain.self,
            DeleteEntry<Self>.self,
        ]
    )
    static let kind = IdentityKind.policies
    static let loss = "works only if it is attached nowhere"
    static let columns = ["policy", "from", "users", "groups", "roles"]

    static func rows(in document: IdentityDocument) -> [(entry: IdentityDocument.Policy, cells: [String])] {
        let holders = [
            (document.users ?? []).map { ($0.name, $0.policies) },
            (document.groups ?? []).map { ($0.name, $0.policies) },
            (document.roles ?? []).map { ($0.name, $0.policies) },
        ]
        return (document.policies ?? []).map { policy in
            let source = policy.builtIn == true ? "built in" : policy.minio == true ? "mc admin" : "cluster"
            let names = holders.map {
                $0.filter { $0.1?.contains(policy.name) == true }.map(\.0).cell
            }
            return (policy, [policy.name, source] + names)
        }
    }

    struct Store: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "set",
            abstract: "Create or replace a policy.",
            example: "policy set readers readers.json"
        )

        @Argument(help: "Its name.") var name: String
        @Argument(help: "The file with its JSON, or - for standard input.") var file: String
        @Flag(help: "Give it the meaning that it has in MinIO, as mc admin does.") var minio = false
        @OptionGroup var port: AdminOption

        func run() async throws {
            var policy = IdentityDocument.Policy(name: self.name, document: try ArgumentFile.text(self.file))
            policy.minio = self.minio
            try await self.port.send(IdentityDocument(policies: [policy]), to: IdentityFeature.setIdentities)
            try self.port.report("stored", .policies, named: self.name)
        }
    }

    struct Show: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "show",
            abstract: "Print the JSON of a policy.",
            example: "policy show readers"
        )

        @Argument(help: "Its name.") var name: String
        @OptionGroup var port: AdminOption

        func run() async throws {
            let policies = try await self.port.call(IdentityFeature.identities).policies
            guard let policy = policies?.first(where: { $0.name == self.name }) else {
                throw Failure("no such policy: \(self.name) (list all with: triolet policy list)", .notFound)
            }
            try self.port.print(policy, policy.document.split(whereSeparator: \.isNewline).map(String.init))
        }
    }

    /// The arguments of `attach` and `detach`: policies, and the one user, group or role that gets or loses them.
    struct Attachment: ParsableArguments {
        @Argument(help: "The names of policies.") var policies: [String]
        @Option(help: "The user.") var user: String?
        @Option(help: "The group.") var group: String?
        @Option(help: "The role.") var role: String?
        @OptionGroup var port: AdminOption

        func apply(_ patch: IdentityPatch, verb: String) async throws {
            let holders = [(IdentityKind.users, self.user), (.groups, self.group), (.roles, self.role)].filter {
                $0.1 != nil
            }
            guard holders.count == 1, case (let kind, let name?) = holders[0] else {
                throw Failure("expected exactly one of --user, --group and --role", .usage)
            }
            try await self.port.change(kind, named: name, by: patch, reporting: "\(verb) \(self.policies.cell)")
        }
    }

    struct Attach: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "attach",
            abstract: "Give policies to a user, group or role.",
            example: "policy attach readers --group team"
        )

        @OptionGroup var attachment: Attachment

        func run() async throws {
            try await self.attachment.apply(IdentityPatch(attach: self.attachment.policies), verb: "attached")
        }
    }

    struct Detach: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "detach",
            abstract: "Take policies from a user, group or role.",
            example: "policy detach readers --group team"
        )

        @OptionGroup var attachment: Attachment

        func run() async throws {
            try await self.attachment.apply(IdentityPatch(detach: self.attachment.policies), verb: "detached")
        }
    }

    struct Explain: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "explain",
            abstract: "Name the statement that allows or denies a request.",
            example: "policy explain alice s3:GetObject s3://photos/cat.jpg"
        )

        @Argument(help: "A user, an access key, role/NAME, or role/NAME/SUBJECT.") var user: String
        @Argument(help: "An action, such as s3:GetObject.") var action: String
        @Argument(help: "s3://BUCKET/KEY; for a list the key is its prefix.") var address: String
        @Option(help: "The value of a condition key, such as aws:SourceIp=10.0.0.7; repeatable.") var context:
            [String] = []
        @OptionGroup var port: AdminOption

        func run() async throws {
            let pairs = self.context.compactMap { $0.wholeMatch(of: /(\w+:[^=]+)=(.*)/) }
            guard let place = self.address.wholeMatch(of: /(?:s3:\/\/)?([^\/]+)\/?(.*)/),
                pairs.count == self.context.count
            else {
                throw Failure("expected s3://BUCKET/KEY, and --context aws:KEY=VALUE", .usage)
            }
            let items: [(Substring, Substring)] =
                [("user", self.user[...]), ("action", self.action[...]), ("bucket", place.1), ("key", place.2)]
                + pairs.map { ($0.1, $0.2) }
            let query = items.map {
                PercentEncoding.encode($0.utf8) + "=" + PercentEncoding.encode($1.utf8)
            }
            let report = try await self.port.call(IdentityFeature.explain, query: "?" + query.joined(separator: "&"))
            let verdict = report.allowed ? "allowed" : "denied"
            // The reason is escaped, because it has the name of a statement, which the owner of a bucket can choose.
            try self.port.print(report, ["\(verdict) by \(Terminal.printable(report.reason))"])
        }
    }
}
