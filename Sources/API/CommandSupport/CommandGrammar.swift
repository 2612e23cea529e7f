package import ArgumentParser

/// Resolves the first words of a command line, `NOUN VERB`, to the names that the commands have.
///
/// A synonym counts only where the noun has no verb of that name, so it never changes what a verb means.
/// Source: docs/reference/cli.md, "Verbs".
package struct CommandGrammar {
    /// A command line with the real names of its commands.
    package struct Resolution: Equatable {
        package var arguments: [String]
        /// Set if a word is no verb of its noun, and is taken for an argument of the default verb.
        ///
        /// The program prints this suggestion only if the command then fails.
        package var suggestion: String?
    }

    /// For each synonym, the verbs that it may stand for; the first one that the noun has is taken.
    private static let synonyms: [String: [String]] = [
        "add": ["create", "set"], "new": ["create", "set"], "create": ["set"], "update": ["set"],
        "list": ["status", "show"], "ls": ["list", "status", "show"], "status": ["list", "show"],
        "show": ["status", "list"], "info": ["show", "status"], "get": ["show", "status"],
        "describe": ["show", "status"],
        "delete": ["remove"], "remove": ["delete"], "rm": ["delete", "remove"], "del": ["delete", "remove"],
        "test": ["check"], "stop": ["cancel", "down"], "abort": ["cancel"], "start": ["up"],
    ]

    private let root: any ParsableCommand.Type
    private let phrases: [(old: [String], new: [String])]

    /// `phrases` replace the first words of a command line, such as those of an earlier release; the first match
    /// counts.
    package init(of root: any ParsableCommand.Type, phrases: [(old: [String], new: [String])]) {
        self.root = root
        self.phrases = phrases
    }

    /// - Throws: a failure of the kind `usage` for an unknown noun or verb, with the nearest valid one.
    package func resolve(_ given: [String]) throws(Failure) -> Resolution {
        var arguments = given
        // ArgumentParser has the command `help NOUN VERB`.
        let start = arguments.first == "help" ? 1 : 0
        if let (old, new) = self.phrases.first(where: { arguments[start...].starts(with: $0.old) }) {
            arguments.replaceSubrange(start..<start + old.count, with: new)
        }
        var command = self.root.configuration
        for (index, word) in arguments.enumerated().dropFirst(start) {
            let children = command.subcommands.map { $0.configuration }
            guard !children.isEmpty, !word.hasPrefix("-") else { break }
            let candidates = index == start ? Self.nouns(for: word) : Self.verbs(for: word, among: children)
            guard let child = candidates.lazy.compactMap({ name in children.first { $0.answers(to: name) } }).first
            else {
                let path = (["triolet"] + arguments[start..<index]).joined(separator: " ")
                let names = children.filter(\.shouldDisplay).compactMap(\.commandName)
                let nearest = NearestName.of(word, among: names).map { "did you mean \"\(path) \($0)\"?" }
                guard command.defaultSubcommand == nil else {
                    return Resolution(arguments: arguments, suggestion: nearest)
                }
                let cure =
                    nearest ?? (index == start ? "see: triolet --help" : "valid: " + names.joined(separator: ", "))
                throw Failure("unknown command \"\(path) \(Terminal.printable(word))\" (\(cure))", .usage)
            }
            arguments[index] = child.commandName ?? word
            command = child
        }
        return Resolution(arguments: arguments)
    }

    /// The word, and its singular and plural.
    private static func nouns(for word: String) -> [String] {
        [
            word,
            word.hasSuffix("ies") ? word.dropLast(3) + "y" : word.hasSuffix("s") ? String(word.dropLast()) : word + "s",
        ]
    }

    private static func verbs(for word: String, among verbs: [CommandConfiguration]) -> [String] {
        // `group remove` takes members out, and `group delete` ends the group, so `rm` could mean either.
        let isAmbiguous =
            ["rm", "del"].contains(word)
            && ["delete", "remove"].allSatisfy { name in verbs.contains { $0.answers(to: name) } }
        return [word] + (isAmbiguous ? [] : Self.synonyms[word] ?? [])
    }
}

extension CommandConfiguration {
    fileprivate func answers(to name: String) -> Bool { self.commandName == name || self.aliases.contains(name) }
}
