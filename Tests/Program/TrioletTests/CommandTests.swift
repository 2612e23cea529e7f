import ArgumentParser
import CommandSupport
import Testing

@testable import NodeSettings
@testable import triolet

struct CommandTests {

    @Test("Invalid arguments are errors that name the valid ones")
    func messages() async throws {
        for (arguments, message) in [
            (["demo", "--size", "5x"], "invalid size \"5x\" (expected for example 64MiB or 1.5TB)"),
            (["bench", "steal:1KiB"], "invalid workload \"steal:1KiB\""),
            (["health", "--admin", "n1"], "invalid address \"n1\" (expected host:port, or http"),
            (["layout", "remove", "n2"], "add --yes"),
        ] {
            let failure = try await Self.failure(of: arguments)
            #expect(failure?.kind == .usage)
            #expect(failure?.description.contains(message) == true)
        }
    }

    /// Runs a command that fails.
    private static func failure(of arguments: [String]) async throws -> Failure? {
        guard var command = try Triolet.parseAsRoot(arguments) as? any AsyncParsableCommand else { return nil }
        do { try await command.run() } catch let failure as Failure { return failure }
        return nil
    }
}
