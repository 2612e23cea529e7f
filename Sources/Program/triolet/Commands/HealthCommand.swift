import ArgumentParser
import CommandSupport
import NodeSettings
import OutgoingHTTP

struct HealthCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "health",
        abstract: "Check whether a node is ready. Exit code 3 if it is not.",
        example: "health --admin http://10.0.0.1:7331 --wait"
    )

    @OptionGroup var node: AdminAddress

    @Flag(help: "Wait until the node is ready.") var wait = false

    @Option(help: "Longest wait, for example 90s.") var timeout = WaitTime(.seconds(60))

    func run() async throws {
        let url = try AdminURL(self.node.text)
        let endpoint = try url.endpoint()
        let deadline = ContinuousClock.now + (self.wait ? self.timeout.duration : .zero)
        while ContinuousClock.now < deadline,
            (try? await endpoint.fetch("/health/ready"))?.status != 200
        {
            try await Task.sleep(for: .milliseconds(100))
        }
        let answer: (status: Int, text: String)
        do {
            answer = try await endpoint.fetch("/health/ready")
        } catch {
            throw Failure("no response from \(url.address): \(PlainError.text(error))", .degraded)
        }
        Terminal.print(String(answer.text.prefix { $0 != "\n" }))
        try ExitCode.degraded(if: answer.status != 200)
    }
}
