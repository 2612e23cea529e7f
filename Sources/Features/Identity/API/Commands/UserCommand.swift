import AdminAPI
import AdminCore
import ArgumentParser
import CommandSupport

struct UserCommand: IdentityCommand {
    static let configuration = CommandConfiguration(
        commandName: "user",
        abstract: "Create, list, disable and delete users.",
        verbs: [
            Store.self, ListEntries<Self>.self, ShowEntry<Self>.self, DisableIdentity<Self>.self,
            EnableIdentity<Self>.self,
            DeleteEntry<Self>.self,
        ]
    )
    static let kind = IdentityKind.users
    static let loss = "deletes its keys; its buckets and grants stay, and a new user of its name gets none of them"
    static let columns = ["user", "status", "policies", "groups", "creates buckets"]

    static func rows(in document: IdentityDocument) -> [(entry: IdentityDocument.User, cells: [String])] {
        (document.users ?? []).map { user in
            let groups = (document.groups ?? []).filter { $0.members?.contains(user.name) == true }
            let cells = [
                user.name, user.disabled == true ? "disabled" : "enabled", (user.policies ?? []).cell,
                groups.map(\.name).cell, user.createsBuckets == false ? "by a policy" : "yes",
            ]
            return (user, cells)
        }
    }

    struct Store: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "set",
            abstract: "Create a user without a key, or change one.",
            example: "user set alice --creates-buckets false"
        )

        @Argument(help: "Its name.") var name: String
        @Option(help: "With false it creates only the buckets that a policy allows.") var createsBuckets: Bool?
        @Option(help: "With true built-in policies have MinIO's meaning for it, and its writes set no ACLs.") var minio:
            Bool?
        @Option(help: "The canonical id of a deleted user, whose buckets and grants the new one gets.") var id: String?
        @OptionGroup var port: AdminOption

        func run() async throws {
            let users = try await self.port.call(IdentityFeature.identities).users ?? []
            let isKnown = users.contains { $0.name == self.name }
            var user = IdentityDocument.User(name: self.name)
            user.createsBuckets = self.createsBuckets
            user.minio = self.minio
            user.id = self.id
            try await self.port.send(IdentityDocument(users: [user]), to: IdentityFeature.setIdentities)
            try self.port.report(isKnown ? "changed" : "created, without a key", .users, named: self.name)
        }
    }
}

struct GroupCommand: IdentityCommand {
    static let configuration = CommandConfiguration(
        commandName: "group",
        abstract: "Manage groups, whose members share policies.",
        verbs: [
            Add.self, ListEntries<Self>.self, ShowEntry<Self>.self, Remove.self, DisableIdentity<Self>.self,
            EnableIdentity<Self>.self, DeleteEntry<Self>.self,
        ]
    )
    static let kind = IdentityKind.groups
    static let loss = "takes its policies from its members, also those that deny"
    static let columns = ["group", "status", "policies", "members"]

    static func rows(in document: IdentityDocument) -> [(entry: IdentityDocument.Group, cells: [String])] {
        (document.groups ?? []).map {
            (
                $0,
                [
                    $0.name, $0.disabled == true ? "disabled" : "enabled", ($0.policies ?? []).cell,
                    ($0.members ?? []).cell,
                ]
            )
        }
    }

    struct Members: ParsableArguments {
        @Argument(help: "The group.") var group: String
        @Argument(help: "The users.") var users: [String] = []
    }

    struct Add: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "add",
            abstract: "Add users to a group, and create the group if needed.",
            example: "group add team alice bob",
            aliases: ["create"]
        )

        @OptionGroup var members: Members
        @OptionGroup var port: AdminOption

        func run() async throws {
            let users = self.members.users
            try await self.port.change(
                .groups,
                named: self.members.group,
                by: IdentityPatch(addMembers: users),
                reporting: users.isEmpty ? "exists" : "added \(users.cell)"
            )
        }
    }

    struct Remove: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "remove",
            abstract: "Remove users from a group.",
            example: "group remove team bob"
        )

        @OptionGroup var members: Members
        @OptionGroup var port: AdminOption

        func run() async throws {
            let users = self.members.users
            guard !users.isEmpty else {
                throw Failure("name the users to remove (to delete the group: triolet group delete)", .usage)
            }
            try await self.port.change(
                .groups,
                named: self.members.group,
                by: IdentityPatch(removeMembers: users),
                reporting: "removed \(users.cell)"
            )
        }
    }
}
