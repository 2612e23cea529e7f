import AdminAPI
import Administration
import ArgumentParser
import CommandSupport
import NodeSettings

/// The hooks of the Helm chart, before and after an upgrade.
///
/// Hidden, since only the chart runs them. Source: docs/operate/kubernetes.md.
struct RolloutCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rollout",
        abstract: "Check and finish an upgrade of the Helm chart.",
        shouldDisplay: false,
        verbs: [Check.self, Finish.self]
    )

    struct Pods: ParsableArguments {
        @Argument(help: "The pods after the upgrade; each name is that of a node and of its host.") var names: [String]

        @Option(help: AdminClient.tokenFileHelp) var tokenFile: String?

        /// The first pod that answers with a layout, and that layout.
        func layout() async throws -> (port: AdminTarget, layout: LayoutReport) {
            var failure: any Error = Failure("no pod is a member of a cluster yet", .degraded)
            for name in self.names {
                let port = AdminTarget(admin: "\(name):7331", tokenFile: self.tokenFile)
                do {
                    let layout = try await port.call(Endpoints.layout)
                    if layout.state != .forming { return (port, layout) }
                } catch  where name == self.names.first {
                    failure = error
                } catch {}
            }
            throw failure
        }
    }

    struct Check: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "check",
            abstract: "Refuse fewer pods than members, and a degraded cluster.",
            example: "rollout check triolet-0 triolet-1 triolet-2"
        )

        @Flag(help: "Refuse only fewer pods than members.") var allowDegraded = false

        @OptionGroup var pods: Pods

        func run() async throws {
            let override = "; to upgrade anyway: --set upgrade.allowDegraded=true"
            let status: StatusReport
            do { status = try await self.pods.layout().port.call(Endpoints.status) } catch {
                guard !self.allowDegraded else { return }
                throw Failure("refused: no pod reports the state: \(error)\(override)", .degraded)
            }
            let surplus = status.nodes.map(\.layout.name).filter { !self.pods.names.contains($0) }
            guard surplus.isEmpty else {
                let commands = surplus.reversed().map {
                    "\n  kubectl exec \(self.pods.names[0]) -- triolet layout remove \($0) --yes"
                }
                throw Failure(
                    "refused: the cluster has more members than \(self.pods.names.count) replicas."
                        + " Move their data first:" + commands.joined()
                )
            }
            let problems =
                status.nodes.compactMap { node in
                    node.layout.up
                        ? node.status?.notReady.map { "\(node.layout.name) is not ready: \($0)" }
                        : "\(node.layout.name) is down"
                } + (status.tasks.contains(where: \.isMigration) ? ["data is being migrated"] : [])
            guard problems.isEmpty || self.allowDegraded else {
                throw Failure("refused: \(problems.joined(separator: "; "))\(override)", .degraded)
            }
        }
    }

    struct Finish: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "finish",
            abstract: "Forget removed nodes whose pods are gone, so that their names may join again.",
            example: "rollout finish triolet-0 triolet-1 triolet-2"
        )

        private static let timeout = Duration.seconds(120)

        @OptionGroup var pods: Pods

        /// Never fails an upgrade, which is complete anyway; the next upgrade tries again.
        func run() async throws {
            let deadline = ContinuousClock.now + Self.timeout
            while let (port, layout) = try? await self.pods.layout() {
                let gone = layout.nodes.filter {
                    $0.state == .left && !$0.name.isEmpty && !self.pods.names.contains($0.name)
                }
                guard !gone.isEmpty, ContinuousClock.now < deadline else { return }
                // A node that still answers would join again at once.
                if let node = gone.first(where: { !$0.up }), layout.state == .stable {
                    do {
                        try await port.send(LayoutChangeRequest(forget: node.id), to: Endpoints.changeLayout)
                        continue
                    } catch { Terminal.printError("\(node.name) is not forgotten yet: \(error)") }
                }
                try await Task.sleep(for: .seconds(1))
            }
        }
    }
}
