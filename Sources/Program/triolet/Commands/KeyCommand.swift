import AdminAPI
import Administration
import ArgumentParser
import CommandSupport
import FoundationEssentials
import NodeSettings
import S3Protocol

/// Administration of access keys and of their grants.
struct KeyCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "key",
        abstract: "Create, list and delete access keys; grant access to buckets.",
        verbs: [Create.self, List.self, Show.self, Delete.self, Grant.self, Revoke.self]
    )

    struct Create: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "create",
            abstract: "Create a key, and its user if needed. Only this output shows the secret.",
            example: "key create --user alice --name laptop"
        )

        @Option(help: "Name of the user. Default: a new user for this key.") var user: String?
        @Option(help: "Label of the key.") var name: String?
        @Option(help: "Import an existing access key; needs --secret-file.") var accessKey: String?
        @Option(help: "File whose first line is the secret of --access-key.") var secretFile: String?
        @Option(help: "When the key expires: after a time such as 90d, or at a date in UTC.") var expires: String?
        @Option(help: "File with a policy. The key may do only what this one allows, too.") var policyFile: String?
        @OptionGroup var port: AdminOption

        func validate() throws {
            guard (self.accessKey == nil) == (self.secretFile == nil) else {
                throw ValidationError("--access-key and --secret-file need each other")
            }
        }

        func run() async throws {
            var request = KeyRequest(user: self.user, name: self.name, accessKey: self.accessKey)
            request.secretKey = try self.secretFile.map(ArgumentFile.secret)
            request.policy = try self.policyFile.map(ArgumentFile.text)
            request.expires = try self.expires.map(Self.expiry)
            let new = try await self.port.send(request, to: Endpoints.createKey).response
            try self.port.print(new, KeyText.lines(new))
        }

        /// In seconds since 1970.
        private static func expiry(_ text: String) throws(Failure) -> UInt64 {
            if let duration = DurationText.duration(text) {
                return UInt64(Date().timeIntervalSince1970.rounded(.up)) + UInt64(duration.components.seconds)
            }
            // People write a blank before the time, and no zone for UTC.
            let typed = text.uppercased().replacing(" ", with: "T", maxReplacements: 1).filter { $0 != " " }
            guard let date = CalendarTime(iso8601: typed) ?? CalendarTime(iso8601: typed + "Z") else {
                throw Failure(
                    "invalid --expires \"\(text)\" (expected for example 90d, 2027-06-30 or 2027-06-30T18:00+02:00)",
                    .usage
                )
            }
            return UInt64(clamping: date.seconds)
        }
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List all keys, including those of the node's settings.",
            example: "key list"
        )

        @OptionGroup var port: AdminOption

        func run() async throws {
            let keys = try await self.port.call(Endpoints.keys).keys
            try self.port.print(keys, KeyText.table(keys), empty: "no keys")
        }
    }

    struct Show: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "show",
            abstract: "Show the user and the grants of a key.",
            example: "key show TRIO4F7K"
        )

        @Argument(help: "The key: its id or a prefix of at least four characters.") var key: String
        @OptionGroup var port: AdminOption

        func run() async throws {
            let key = try await self.port.call(Endpoints.key, of: self.key)
            try self.port.print(key, KeyText.lines(key))
        }
    }

    struct Delete: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "delete",
            abstract: "Delete a key. Every node refuses it within 5 seconds.",
            example: "key delete TRIO4F7K --yes"
        )

        @Argument(help: "The key: its id or a prefix of at least four characters.") var key: String
        @Flag(help: "Confirm the deletion.") var yes = false
        @OptionGroup var port: AdminOption

        func run() async throws {
            guard self.yes else {
                throw Failure("this denies access to all clients with \(self.key) (add --yes to confirm)", .usage)
            }
            let key = try await self.port.call(Endpoints.deleteKey, of: self.key)
            try self.port.print(key, ["deleted \(key.id) of \(key.user.name); all nodes refuse it within 5 s"])
        }
    }

    struct Grant: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "grant",
            abstract: "Grant the user of a key further permissions on a bucket.",
            example: "key grant TRIO4F7K photos --read --write"
        )

        @OptionGroup var subject: GrantSubject
        @OptionGroup var port: AdminOption

        func run() async throws {
            let report = try await self.port.send(
                self.subject.permissions,
                to: Endpoints.grant,
                of: self.subject.key,
                self.subject.bucket
            ).response
            try self.port.print(report, [KeyText.line(report)])
        }
    }

    struct Revoke: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "revoke",
            abstract: "Revoke granted permissions. An owner keeps all permissions.",
            example: "key revoke TRIO4F7K photos --write"
        )

        @OptionGroup var subject: GrantSubject
        @OptionGroup var port: AdminOption

        func run() async throws {
            let names = self.subject.permissions.names.joined(separator: ",")
            let report = try await self.port.call(
                Endpoints.revoke,
                of: self.subject.key,
                self.subject.bucket,
                query: "?permissions=\(names)"
            )
            try self.port.print(report, [KeyText.line(report)])
        }
    }
}

/// A key, a bucket, and permissions to grant or revoke.
struct GrantSubject: ParsableArguments {
    @Argument(help: "The key: its id or a prefix of at least four characters.") var key: String
    @Argument(help: "The bucket.", transform: BucketArgument.name) var bucket: String
    @Flag(help: "List the bucket and read its objects.") var read = false
    @Flag(help: "Write and delete objects.") var write = false

    @Flag(help: "Read and write, set locks but never end them, and delete unlocked versions.") var backup = false
    @Flag(help: "With --read: also read the bucket's snapshots, which keep deleted objects.") var snapshots = false
    @Flag(help: "All permissions of the owner: settings, policy and deletion of the bucket.") var owner = false

    func validate() throws {
        guard !self.permissions.isEmpty else {
            throw ValidationError("no permission given (valid: --read, --write, --backup, --snapshots, --owner)")
        }
    }

    var permissions: GrantPermissions {
        GrantPermissions(
            read: self.read ? true : nil,
            write: self.write ? true : nil,
            backup: self.backup ? true : nil,
            snapshots: self.snapshots ? true : nil,
            owner: self.owner ? true : nil
        )
    }
}

extension GrantPermissions {
    /// Names of the permissions that are set.
    var names: [String] {
        [
            ("read", self.read), ("write", self.write), ("backup", self.backup), ("snapshots", self.snapshots),
            ("owner", self.owner),
        ].filter {
            $0.1 == true
        }.map(\.0)
    }
}

/// Text output of access keys.
enum KeyText {
    static func table(_ keys: [KeyReport]) -> [[String]] {
        [["key", "name", "user", "from", "created", "expires"]]
            + keys.map { key in
                [
                    key.id, key.name.isEmpty ? "-" : key.name, key.user.name, self.source(key),
                    Terminal.time(key.created),
                    key.disabled == true ? "disabled" : Terminal.time(key.expires.map { Double($0) }),
                ]
            }
    }

    static func lines(_ key: KeyReport) -> [String] {
        var lines = [
            "key:      \(key.id)" + (key.name.isEmpty ? "" : " (\(key.name))"),
            "user:     \(key.user.name), account \(key.user.account)",
            "id:       \(key.user.id)",
            "from:     \(self.source(key)), created \(Terminal.time(key.created))",
        ]
        if key.disabled == true { lines.append("status:   disabled") }
        if let expires = key.expires { lines.append("expires:  \(Terminal.time(Double(expires)))") }
        if let policy = key.policy { lines.append("at most:  \(policy)") }
        if key.source == .root {
            lines.append("may:      everything")
        } else {
            lines += (key.grants ?? []).map { "may:      \(self.line($0))" }
        }
        return lines
    }

    static func lines(_ new: NewKey) -> [String] {
        [
            "access key:  \(new.key.id)",
            "secret key:  \(new.secretKey)",
            "user:        \(new.key.user.name)",
            "The secret is not shown again.",
            "For access to the buckets of others: triolet policy attach, or"
                + " triolet key grant \(new.key.id) BUCKET --read",
        ]
    }

    /// User, bucket and permissions.
    static func line(_ grant: GrantReport) -> String {
        let names = GrantPermissions(
            read: grant.read,
            write: grant.write,
            backup: grant.backup,
            snapshots: grant.snapshots,
            owner: grant.owner
        )
        .names
        return "\(grant.user.shown) on \(grant.bucket): "
            + (names.isEmpty ? "nothing granted" : names.joined(separator: ", "))
    }

    private static func source(_ key: KeyReport) -> String {
        switch key.source {
        case .cluster: "cluster"
        case .file: "users file"
        case .root: "root key"
        }
    }
}
