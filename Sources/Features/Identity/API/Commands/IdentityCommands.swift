import AdminAPI
import AdminCore
import ArgumentParser
import CommandSupport
import Glibc
import Platform

/// The command for one kind of identity: users, groups, policies, issuers or roles.
protocol IdentityCommand: NounCommand {
    associatedtype Entry

    static var kind: IdentityKind { get }

    static func rows(in document: IdentityDocument) -> [(entry: Entry, cells: [String])]
}

extension IdentityCommand {
    static var noun: (singular: String, plural: String, example: String) {
        let examples: [IdentityKind: String] = [
            .users: "alice", .groups: "team", .policies: "readers", .issuers: "corp", .roles: "staff",
        ]
        return (Self.kind.singular, Self.kind.rawValue, examples[Self.kind] ?? "NAME")
    }

    static var confirmsEachDeletion: Bool { true }

    static func rows(at port: AdminOption) async throws -> [(entry: Entry, cells: [String])] {
        Self.rows(in: try await port.call(IdentityFeature.identities))
    }

    static func delete(_ name: String, isConfirmed: Bool, at port: AdminOption) async throws {
        _ = try await port.call(IdentityFeature.deleteIdentity, of: Self.kind.rawValue, name)
    }
}

struct DisableIdentity<Command: IdentityCommand>: AsyncParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "disable",
            abstract: Command.kind == .groups
                ? "Take a group's policies from its members, also those that deny."
                : "Refuse a \(Command.kind.singular), and end its sessions and jobs for good.",
            example: "\(Command.noun.singular) disable \(Command.noun.example)"
        )
    }

    @Argument(help: "Its name.") var name: String
    @OptionGroup var port: AdminOption

    func run() async throws {
        try await self.port.change(
            Command.kind,
            named: self.name,
            by: IdentityPatch(disabled: true),
            reporting: "disabled"
        )
    }
}

struct EnableIdentity<Command: IdentityCommand>: AsyncParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "enable",
            abstract: "Accept a disabled \(Command.kind.singular) again.",
            example: "\(Command.noun.singular) enable \(Command.noun.example)"
        )
    }

    @Argument(help: "Its name.") var name: String
    @OptionGroup var port: AdminOption

    func run() async throws {
        try await self.port.change(
            Command.kind,
            named: self.name,
            by: IdentityPatch(disabled: false),
            reporting: "enabled"
        )
    }
}

extension AdminOptions {
    func change(
        _ kind: IdentityKind,
        named name: String,
        by patch: IdentityPatch,
        reporting result: String
    ) async throws {
        try await self.send(patch, to: IdentityFeature.changeIdentity, of: kind.rawValue, name)
        try self.report(result, kind, named: name)
    }

    func report(_ result: String, _ kind: IdentityKind, named name: String) throws {
        try self.report(result, of: kind.singular, named: name)
    }
}

extension [String] {
    /// The names joined by commas, for one cell of a table; "-" if there are none.
    package var cell: String { self.isEmpty ? "-" : self.joined(separator: ",") }
}
