import CommandSupport
import Console
import Foundation
import NodeSettings
import S3Protocol

/// Operations on all nodes.
extension LocalCluster {
    /// Starts all stopped nodes and waits until they are ready.
    ///
    /// If one fails, the others continue to run; ``down()`` stops them.
    func up() async throws {
        for number in self.plan.numbers { try self.start(number) }
        for number in self.plan.numbers { try await self.waitUntilReady(number) }
    }

    func down() async {
        await withTaskGroup(of: Void.self) { group in
            for number in self.plan.numbers { group.addTask { await self.stop(number) } }
        }
    }

    func check(_ number: Int) throws {
        guard self.plan.numbers.contains(number) else {
            throw Failure("no such node: \(number) (valid: 1-\(self.plan.nodes))", .usage)
        }
    }

    /// The admin token of all nodes; it is created if the directory has none.
    func adminToken() throws -> Secret {
        if !FileManager.default.fileExists(atPath: self.directory.adminToken) {
            try SecretFile.create(self.directory.adminToken, SecretFile.random(43).text)
        }
        return try SecretFile.read(self.directory.adminToken)
    }

    /// A link to a node's console with a new session of root that has the admin token.
    func consoleLink(_ number: Int = 1) throws -> String {
        let session = SessionToken(
            accessKey: self.root.accessKey,
            secret: SecretKey(self.root.secretKey.text),
            adminToken: SecretKey(try self.adminToken().text),
            cluster: SecretKey(try SecretFile.read(self.directory.peerSecret).text),
            now: Int64(Date().timeIntervalSince1970)
        )
        return "http://\(self.plan.console(number))/#session=\(session.text)"
    }

    /// The link for a terminal; other output may become a log, and gets the command that prints the link.
    func consoleHint(program: String = "triolet") throws -> String {
        guard !Terminal.isInteractive else { return try self.consoleLink() }
        let isStandard = self.directory == ClusterDirectory(ClusterDirectory.standard)
        return "\(program) cluster console"
            + (isStandard ? "" : " --directory \(ClientSettings.shellWord(self.directory.path))")
    }

    func addressLines() -> [String] {
        self.plan.numbers.map { number in
            "n\(number)  S3 http://\(self.plan.s3(number))" + "  admin http://\(self.plan.admin(number))"
                + "  console http://\(self.plan.console(number))"
                + (self.plan.website(number).map { "  sites http://BUCKET.localhost:\($0.port)" } ?? "")
        }
    }
}

extension LocalCluster.NodeState {
    /// Text output.
    var text: String {
        switch self {
        case .down: "down"
        case .notReady(let reason): reason
        case .ready: "ready"
        }
    }
}
