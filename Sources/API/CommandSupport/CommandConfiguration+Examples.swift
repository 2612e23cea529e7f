package import ArgumentParser

/// Each help page ends with examples. A test parses every example.
extension CommandConfiguration {
    /// The line of a help page that precedes its examples.
    package static let examplesTitle = "EXAMPLES:"

    /// Configures a command that has no subcommands, and ends its help page with examples.
    ///
    /// `example` has the arguments that follow `triolet`, one example per line.
    package init(
        commandName: String,
        abstract: String,
        discussion: String = "",
        example: String,
        shouldDisplay: Bool = true,
        aliases: [String] = []
    ) {
        self.init(
            commandName: commandName,
            abstract: abstract,
            discussion: discussion,
            shouldDisplay: shouldDisplay,
            aliases: aliases
        )
        self.add(examples: example.split(separator: "\n").map(String.init))
    }

    /// Configures a noun, which is a command with verbs as subcommands.
    ///
    /// The noun's help page shows one example for each of its first verbs.
    package init(
        commandName: String,
        abstract: String,
        discussion: String = "",
        shouldDisplay: Bool = true,
        verbs: [any ParsableCommand.Type],
        defaultVerb: (any ParsableCommand.Type)? = nil
    ) {
        self.init(
            commandName: commandName,
            abstract: abstract,
            discussion: discussion,
            shouldDisplay: shouldDisplay,
            subcommands: verbs,
            defaultSubcommand: defaultVerb
        )
        self.add(examples: verbs.prefix(3).compactMap { $0.configuration.examples.first })
    }

    /// The example command lines at the end of this command's help text, each without the leading `triolet`.
    package var examples: [String] {
        let lines = self.discussion.split(separator: "\n").drop { $0 != Self.examplesTitle }.dropFirst()
        return lines.map { String($0.trimmingPrefix("  triolet ")) }
    }

    package mutating func add(examples: [String]) {
        assert(!examples.isEmpty && self.examples.isEmpty, "A page has one list of examples.")
        let list = ([Self.examplesTitle] + examples.map { "  triolet " + $0 }).joined(separator: "\n")
        self.discussion += self.discussion.isEmpty ? list : "\n\n" + list
    }
}
