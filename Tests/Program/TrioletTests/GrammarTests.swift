import ArgumentParser
import Testing

@testable import CommandSupport
@testable import triolet

/// Source: docs/reference/cli.md, "Verbs".
struct GrammarTests {
    private typealias Page = (path: [String], command: any ParsableCommand.Type)

    private static func pages(below page: Page) -> [Page] {
        [page]
            + page.command.configuration.subcommands.flatMap {
                Self.pages(below: (page.path + [$0.configuration.commandName ?? ""], $0))
            }
    }

    private static var pages: [Page] { Self.pages(below: ([], Triolet.self)) }

    private static func resolve(_ line: String) throws -> CommandGrammar.Resolution {
        try Triolet.grammar.resolve(line.split(separator: " ").map(String.init))
    }

    @Test("Each help page has an example, which is a valid call of that command")
    func examples() async throws {
        #expect(Self.pages.count > 120)
        for (path, command) in Self.pages {
            #expect(!command.configuration.examples.isEmpty, "\(path)")
            for example in command.configuration.examples {
                let words = example.split(separator: " ").map(String.init)
                #expect(try words.starts(with: path) && Self.resolve(example).arguments == words, "\(example)")
                let parsed = try await Triolet.asyncParseAsRoot(words)
                #expect(!command.configuration.subcommands.isEmpty || type(of: parsed) == command, "\(example)")
            }
        }
    }

    @Test("No noun has a verb of its own for what another verb does everywhere else")
    func verbs() {
        let synonyms = ["info", "get", "ls", "rm", "del", "new", "update", "test", "stop", "abort"]
        for (path, _) in Self.pages where path.count == 2 {
            #expect(!synonyms.contains(path[1]), "\(path)")
            // These two verbs change the members of something that exists.
            #expect(!["add", "remove"].contains(path[1]) || ["disk", "group", "layout"].contains(path[0]), "\(path)")
        }
    }

    @Test(
        "Synonyms, plurals and the commands of release 0.2.0 reach their commands",
        arguments: [
            ("bucket info photos", "bucket show photos"), ("key info TRIO", "key show TRIO"),
            ("quota remove --user a", "quota delete --user a"), ("copy list --node n1", "job list --copies --node n1"),
            ("copy watch 1", "job watch --copies 1"), ("buckets ls", "bucket list"),
            ("policies rm p", "policy delete p"),
            ("remote add old", "remote set old"), ("bucket add ls", "bucket create ls"),
            ("user create a", "user set a"),
            ("replication list", "replication status"), ("rb s3://b", "bucket delete s3://b"),
            ("layout ls", "layout show"), ("events list b w", "webhook failed b w"),
            ("events status", "webhook status"),
            ("help keys info", "help key show"), ("group remove team a", "group remove team a"),
            ("rm s3://b/k", "rm s3://b/k"),
            ("import old/photos", "import old/photos"), ("--version", "--version"),
        ]
    )
    func synonyms(given: String, expected: String) throws {
        #expect(try Self.resolve(given).arguments.joined(separator: " ") == expected)
    }

    @Test(
        "An unknown or ambiguous word is refused, with the nearest command",
        arguments: [
            ("stauts", "triolet status"), ("bucket craete b", "triolet bucket create"), ("group rm team", "valid: add"),
            ("key set", "key"), ("del", "triolet --help"), ("cluster rm", "valid: "), ("zzzzzz", "triolet --help"),
        ]
    )
    func typos(given: String, cure: String) {
        let failure = #expect(throws: Failure.self) { try Self.resolve(given) }
        #expect(failure?.kind == .usage && failure?.description.contains(cure) == true)
    }

    @Test(
        "A word that promises less than a verb does is no synonym of that verb",
        arguments: [
            ("policy create p file", "policy set"), ("replication stop b", "pause"), ("import rm b", "abandon"),
        ]
    )
    func noSynonym(given: String, cure: String) {
        do {
            let resolved = try Self.resolve(given)
            #expect(resolved.arguments.joined(separator: " ") == given && resolved.suggestion?.contains(cure) == true)
        } catch { #expect("\(error)".contains(cure)) }
    }

    @Test("A word that may be the name of a bucket is passed on, with a suggestion for the case of a failure")
    func bucketOrTypo() throws {
        let resolved = try Self.resolve("replication stauts")
        #expect(
            resolved.arguments == ["replication", "stauts"]
                && resolved.suggestion?.contains("replication status") == true
        )
    }

    @Test("A bucket may be written with or without s3://")
    func buckets() async throws {
        #expect(["photos", "s3://photos", "s3://photos/"].map(BucketArgument.name) == ["photos", "photos", "photos"])
        for (path, command) in Self.pages where !["cp", "mv", "rm", "ls"].contains(path.first) {
            for example in command.configuration.examples where example.contains(" photos") {
                let words = example.split(separator: " ").map { $0 == "photos" ? "s3://photos/" : String($0) }
                var parsed = ""
                dump(try await Triolet.asyncParseAsRoot(words), to: &parsed)
                // The names of a webhook are converted when the command runs.
                #expect(parsed.contains("\"photos\"") || example.hasPrefix("webhook set"), "\(example)")
            }
        }
    }

    @Test("The admin port may be written as a URL, and HTTPS is never sent in clear text")
    func adminURL() throws {
        #expect(try AdminURL("http://n1:7331/") == AdminURL("n1:7331"))
        #expect(try AdminURL("http://[::1]:7331") == AdminURL("[::1]:7331"))
        let secure = try AdminURL("https://admin.example")
        #expect(secure.isSecure && secure.address.port == 443)
        for text in ["http://n1:7331/v1", "ftp://n1:7331", "http://user@n1:7331", "n1"] {
            #expect(throws: Failure.self, "\(text)") { try AdminURL(text) }
        }
    }
}
