package import ArgumentParser

/// Replaces synonyms in the first words of a command line, `NOUN VERB`, by the real names of the commands.
///
/// A synonym counts only where the noun has no verb of that name, so a synonym never changes what a verb means. Source:
/// docs/reference/cli.md, "Verbs".
package struct CommandGrammar {
    /// A command line with the real names of its commands.
    package struct Resolution: Equatable {
        package var arguments: [String]
        /// A hint that names the nearest verb.
        ///
        /// It is set if a word is not a verb of its noun, and is therefore passed to the noun's default verb as an
        /// argument.
        ///
        /// The program prints the hint only if the command then fails.
        package var suggestion: String?
    }

    /// Maps an alternative verb that a user may type, such as `rm`, to the subcommands that it may stand for.
    ///
    /// The first of those subcommands that exists under the command being run is used.
    private static let synonyms: [String: [String]] = [
        "add": ["create", "set"], "new": ["create"], "update": ["set"],
        "list": ["status", "show"], "ls": ["list", "status", "show"], "status": ["list", "show"],
        "show": ["status", "list"], "info": ["show", "status"], "get": ["show", "status"],
        "describe": ["show", "status"],
        "delete": ["remove"], "remove": ["delete"], "rm": ["delete", "remove"], "del": ["delete", "remove"],
        "test": ["check"], "stop": ["cancel", "down"], "abort": ["cancel"], "start": ["up"],
    ]

    private let root: any ParsableCommand.Type
    private let phrases: [(old: [String], new: [String])]

    /// Creates the grammar of a tree of commands.
    ///
    /// Each of `phrases` replaces the first words of a command line, such as a command's name in an earlier release;
    /// the first match counts.
    package init(of root: any ParsableCommand.Type, phrases: [(old: [String], new: [String])]) {
        self.root = root
        self.phrases = phrases
    }

    /// Returns the command line with synonyms and old phrases replaced.
    ///
    /// - Throws: a failure of the kind `usage` for an unknown noun or verb; the message suggests the nearest valid
    ///   word.
    package func resolve(_ given: [String]) throws(Failure) -> Resolution {
        var arguments = given
        // ArgumentParser offers `help NOUN VERB`, so a leading `help` is skipped.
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
                let nearest = Self.nearest(to: word, among: names).map { "did you mean \"\(path) \($0)\"?" }
                guard command.defaultSubcommand == nil else {
                    let verbs = "the verbs of \"\(path)\" are: " + names.joined(separator: ", ")
                    let isVerb = Self.synonyms[word] != nil || Self.synonyms.values.contains { $0.contains(word) }
                    return Resolution(arguments: arguments, suggestion: nearest ?? (isVerb ? verbs : nil))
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

    /// Returns the name that a word may be a typo of.
    ///
    /// A short word is near to many unrelated names, so it has to match more closely.
    private static func nearest(to word: String, among names: [String]) -> String? {
        // For `create` and `new`, the verb `set` is only suggested and is not accepted as a synonym. `set` also
        // overwrites an existing entry, which a user who typed `create` may not want.
        if ["create", "new"].contains(word), names.contains("set") { return "set" }
        return NearestName.of(word, among: names).flatMap {
            NearestName.distance(word, $0) <= (word.count - 1) / 2 ? $0 : nil
        }
    }

    /// Returns the spellings under which a noun is looked up: the word itself, its singular and its plural.
    private static func nouns(for word: String) -> [String] {
        [
            word,
            word.hasSuffix("ies") ? word.dropLast(3) + "y" : word.hasSuffix("s") ? String(word.dropLast()) : word + "s",
        ]
    }

    private static func verbs(for word: String, among verbs: [CommandConfiguration]) -> [String] {
        // A noun may have two verbs that fit a synonym. `group remove` removes members and `group delete` deletes the
        // group, so `group rm` is refused.
        let isAmbiguous =
            ["rm", "del"].contains(word)
            && ["delete", "remove"].allSatisfy { name in verbs.contains { $0.answers(to: name) } }
        return [word] + (isAmbiguous ? [] : Self.synonyms[word] ?? [])
    }
}

extension CommandConfiguration {
    fileprivate func answers(to name: String) -> Bool { self.commandName == name || self.aliases.contains(name) }
}
