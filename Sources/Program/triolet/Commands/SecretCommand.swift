import AdminAPI
import Administration
import ArgumentParser
import CommandSupport
import NodeSettings

struct SecretCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "secret",
        abstract: "Rotate the cluster secret or the root user's secret key.",
        verbs: [Rotate.self]
    )

    struct Rotate: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rotate",
            abstract: "Make the secrets in the files of all nodes the valid ones, without a restart.",
            discussion: """
                First, on every node, rename the secret's FILE to FILE.previous and write the new \
                secret to FILE. This command then makes both valid. Delete FILE.previous on every \
                node and run it again to revoke the old secret.
                """,
            example: "secret rotate root"
        )

        @Argument(help: "The secret: cluster (peer.secret_file) or root (root.secret_key_file).") var secret: String

        @Flag(help: "Revoke a root secret even if clients may still use it.") var force = false

        @OptionGroup var port: AdminOption

        func run() async throws {
            guard let kind = SecretKind(rawValue: self.secret) else {
                throw Failure("no such secret: \(self.secret) (valid: cluster, root)", .usage)
            }
            let report: RotationReport = try await self.port.send(
                RotationRequest(kind, force: self.force),
                to: Endpoints.rotateSecret
            ).response
            var lines = [
                (report.changed ? "" : "the files are unchanged: ") + "\(report.nodes) nodes accept "
                    + (report.previous
                        ? "the new \(kind) secret and the previous one" : "only the \(kind) secret in their file")
            ]
            if report.previous {
                lines.append("To revoke that, delete FILE.previous on every node and run this command again.")
            }
            try self.port.print(report, lines)
        }
    }
}
