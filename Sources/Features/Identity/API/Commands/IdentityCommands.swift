import AdminAPI
import AdminCore
import ArgumentParser
import CommandSupport
import Glibc
import Platform

/// The command for one kind of identity; all kinds share the subcommands of this file.
protocol IdentityCommand: AsyncParsableCommand {
    associatedtype Entry: Encodable

    static var kind: IdentityKind { get }
    /// What a deletion does, after "this".
    static var loss: String { get }
    static var columns: [String] { get }

    static func rows(in document: IdentityDocument) -> [(entry: Entry, cells: [String])]
}

struct ListIdentities<Command: IdentityCommand>: AsyncParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(commandName: "list", abstract: "List all \(Command.kind).")
    }

    @OptionGroup var port: AdminOption

    func run() async throws {
        let rows = Command.rows(in: try await self.port.call(IdentityFeature.identities))
        try self.port.print(rows.map(\.entry), [Command.columns] + rows.map(\.cells), empty: "no \(Command.kind)")
    }
}

struct DeleteIdentity<Command: IdentityCommand>: AsyncParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "delete",
            abstract: "Delete one \(Command.kind.singular). This \(Command.loss)."
        )
    }

    @Argument(help: "Its name.") var name: String
    @Flag(help: "Confirm the deletion.") var yes = false
    @OptionGroup var port: AdminOption

    func run() async throws {
        guard self.yes else { throw Failure("this \(Command.loss) (add --yes to confirm)", .usage) }
        _ = try await self.port.call(IdentityFeature.deleteIdentity, of: Command.kind.rawValue, self.name)
        try self.port.report("deleted", Command.kind, named: self.name)
    }
}

struct DisableIdentity<Command: IdentityCommand>: AsyncParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "disable",
            abstract: "Refuse a \(Command.kind.singular), and end its sessions and jobs for good."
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
        CommandConfiguration(commandName: "enable", abstract: "Accept a disabled \(Command.kind.singular) again.")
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

    /// Prints `user alice: disabled`.
    func report(_ result: String, _ kind: IdentityKind, named name: String) throws {
        try self.print([kind.singular: name, "result": result], ["\(kind.singular) \(name): \(result)"])
    }
}

extension [String] {
    /// The names in one cell of a table.
    package var cell: String { self.isEmpty ? "-" : self.joined(separator: ",") }
}
