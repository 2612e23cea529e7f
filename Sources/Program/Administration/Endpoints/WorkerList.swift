import AdminAPI
import NIOHTTP1
import Node
import Runtime

/// The background jobs of a node, and what they have done since it started.
struct WorkerList: CommandReport {
    struct Job: Codable, Sendable {
        let name: String
        /// "running", "failing" if the last step has failed, or "finished".
        let state: String
        let steps: Int
        let failures: Int
        /// The error of the last step; absent if that step has succeeded.
        let error: String?
    }

    let workers: [Job]

    static let command = (name: "workers", abstract: "Show the background jobs of a node.")

    static let endpoint = Endpoints.Endpoint<EmptyBody, Self>(
        .GET,
        "/v1/workers",
        access: .localReads,
        .init("listWorkers", Self.command.abstract)
    ) { admin, _ in
        Self(
            workers: admin.local.clusterNode.runner.statuses.map {
                Job(
                    name: $0.name,
                    state: $0.isFinished ? "finished" : $0.error == nil ? "running" : "failing",
                    steps: $0.steps,
                    failures: $0.failures,
                    error: $0.error
                )
            }
        )
    }

    var hasFailed: Bool { self.workers.contains { $0.state == "failing" } }

    var table: [[String]] {
        [["worker", "state", "steps", "failures", "last error"]]
            + self.workers.map {
                [$0.name, $0.state, "\($0.steps)", "\($0.failures)", $0.error ?? ""]
            }
    }
}
