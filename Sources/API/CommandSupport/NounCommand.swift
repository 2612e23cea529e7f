package import ArgumentParser

/// A command, such as `user`, that manages named entries.
///
/// All such commands share the verbs `list`, `show` and `delete`, which this file defines.
package protocol NounCommand: AsyncParsableCommand {
    associatedtype Entry: Encodable

    /// The words that help texts and messages use for this command's entries.
    ///
    /// `singular` is the command's name, such as `user`, and `plural` is its plural. `example` is a made-up name of an
    /// entry for the example command lines in the help.
    static var noun: (singular: String, plural: String, example: String) { get }
    /// Describes the consequence of a deletion.
    ///
    /// The text continues a sentence that begins with the word "this".
    static var loss: String { get }
    /// Whether every deletion needs `--yes`.
    ///
    /// If false, `--yes` is needed only when the node reports that something would be lost.
    static var confirmsEachDeletion: Bool { get }
    static var columns: [String] { get }

    /// Fetches all entries, each with its row of the table for `list`.
    ///
    /// The first cell of a row is the entry's name.
    static func rows(at port: AdminOption) async throws -> [(entry: Entry, cells: [String])]
    static func delete(_ name: String, isConfirmed: Bool, at port: AdminOption) async throws
}

package struct ListEntries<Noun: NounCommand>: AsyncParsableCommand {
    package static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "list",
            abstract: "List all \(Noun.noun.plural).",
            example: "\(Noun.noun.singular) list"
        )
    }

    @OptionGroup var port: AdminOption

    package init() {}

    package func run() async throws {
        let rows = try await Noun.rows(at: self.port)
        assert(rows.allSatisfy { $0.cells.count == Noun.columns.count }, "Each column has a cell.")
        try self.port.print(rows.map(\.entry), [Noun.columns] + rows.map(\.cells), empty: "no \(Noun.noun.plural)")
    }
}

package struct ShowEntry<Noun: NounCommand>: AsyncParsableCommand {
    package static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "show",
            abstract: "Show one \(Noun.noun.singular). Exit code 4 if it does not exist.",
            example: "\(Noun.noun.singular) show \(Noun.noun.example)"
        )
    }

    @Argument(help: "Its name.") var name: String
    @OptionGroup var port: AdminOption

    package init() {}

    package func run() async throws {
        let noun = Noun.noun.singular
        guard let row = try await Noun.rows(at: self.port).first(where: { $0.cells.first == self.name }) else {
            throw Failure("no such \(noun): \(self.name) (list all with: triolet \(noun) list)", .notFound)
        }
        try self.port.print(row.entry, TextTable.lines(zip(Noun.columns, row.cells).map { [$0 + ":", $1] }))
    }
}

package struct DeleteEntry<Noun: NounCommand>: AsyncParsableCommand {
    package static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "delete",
            abstract: "Delete one \(Noun.noun.singular). This \(Noun.loss).",
            example: "\(Noun.noun.singular) delete \(Noun.noun.example)" + (Noun.confirmsEachDeletion ? " --yes" : "")
        )
    }

    @Argument(help: "Its name.") var name: String
    @Flag(help: "Confirm the deletion.") var yes = false
    @OptionGroup var port: AdminOption

    package init() {}

    package func run() async throws {
        guard self.yes || !Noun.confirmsEachDeletion else {
            throw Failure("this \(Noun.loss) (add --yes to confirm)", .usage)
        }
        try await Noun.delete(self.name, isConfirmed: self.yes, at: self.port)
        try self.port.report("deleted", of: Noun.noun.singular, named: self.name)
    }
}

extension AdminOptions {
    /// Prints the result of a command on one entry, such as `user alice: disabled`.
    package func report(_ result: String, of noun: String, named name: String) throws {
        try self.print([noun: name, "result": result], ["\(noun) \(name): \(result)"])
    }
}
