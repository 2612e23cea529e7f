import Configuration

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

    func addressLines() -> [String] {
        self.plan.numbers.map { number in
            "n\(number)  S3 http://\(self.plan.s3(number))"
                + "  admin http://\(self.plan.admin(number))"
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
