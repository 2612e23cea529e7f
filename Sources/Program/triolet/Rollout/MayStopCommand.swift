import Administration
import ArgumentParser
import CommandSupport
import NIOCore
import NIOHTTP1
import NodeSettings
import Platform

struct MayStopCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "may-stop",
        abstract: "Check whether a node may stop and leave all data available. Exit code 3 if not.",
        example: "may-stop --wait"
    )

    @Flag(help: "Wait until it may. The other nodes then count it as down, and so take turns.") var wait = false

    @Option(help: "Longest wait, for example 90s.") var timeout = WaitTime(.seconds(600))

    @Flag(help: "With --wait: also go on if all other nodes that are up are waiting to stop.") var orAll = false

    @OptionGroup var node: AdminAddress

    @Option(help: AdminClient.tokenFileHelp) var tokenFile: String?

    func run() async throws {
        let client = try AdminClient(self.node.text, tokenFile: self.tokenFile)
        guard self.wait else {
            let answer = try await client.send(.GET, "/health/may-stop", valid: [200, 503])
            Terminal.print(answer.text.trimmed())
            try ExitCode.degraded(if: answer.status != 200)
            return
        }
        let port = AdminTarget(admin: self.node.text, tokenFile: self.tokenFile)
        let deadline = ContinuousClock.now + self.timeout.duration
        var shown: String?
        while true {
            let report = try await port.send(StopRequest(orAll: self.orAll), to: Endpoints.claimStop).response
            guard let reason = report.reason else { return Terminal.print(report.permission) }
            guard ContinuousClock.now < deadline else {
                throw Failure("must not stop: \(reason)", .degraded)
            }
            if reason != shown { Terminal.printError("waiting: \(reason)") }
            shown = reason
            // Random, so that two nodes that have refused each other do not meet again.
            try await Task.sleep(for: .milliseconds(Int.random(in: 200...1_200)))
        }
    }
}

/// An admin port that a command has chosen itself.
struct AdminTarget: AdminOptions {
    let admin: String
    let tokenFile: String?
    let json = false
}
