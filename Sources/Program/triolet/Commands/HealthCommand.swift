import ArgumentParser
import CommandSupport
import NodeSettings
import OutgoingHTTP

struct HealthCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "health",
        abstract: "Check whether a node is ready. Exit code 3 if it is not."
    )

    @OptionGroup var node: AdminAddress

    @Flag(help: "Wait until the node is ready.") var wait = false

    @Option(help: "Longest wait, in seconds.") var timeout: UInt16 = 60

    func run() async throws {
        let address = try SocketName(argument: self.node.text)
        let deadline = ContinuousClock.now + .seconds(self.wait ? Int(self.timeout) : 0)
        while ContinuousClock.now < deadline,
            (try? await HTTPEndpoint.admin(address).fetch("/health/ready"))?.status != 200
        {
            try await Task.sleep(for: .milliseconds(100))
        }
        let answer: (status: Int, text: String)
        do {
            answer = try await HTTPEndpoint.admin(address).fetch("/health/ready")
        } catch {
            throw Failure("no response from \(address): \(PlainError.text(error))", .degraded)
        }
        Terminal.print(String(answer.text.prefix { $0 != "\n" }))
        try ExitCode.degraded(if: answer.status != 200)
    }
}
