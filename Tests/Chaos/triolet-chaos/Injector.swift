import Foundation
import OutgoingHTTP
import Simulation

/// Injects the faults of a scenario at their times.
struct Injector: Sendable {
    let scenario: ChaosScenario
    let cluster: ChaosCluster
    let disks: Disks
    let recorder: Recorder
    let windows: Windows
    let say: @Sendable (String) -> Void

    private enum Moment {
        case begin(Int, ChaosScenario.Event)
        case end(Int, ChaosScenario.Event)
    }

    /// Executes all events in order of time.
    ///
    /// - Returns: Times from the start of a process until it was ready.
    func run() async throws -> [Duration] {
        var moments: [(at: Duration, moment: Moment)] = []
        for (number, event) in self.scenario.events.enumerated() {
            moments.append((event.at, .begin(number, event)))
            if let until = event.until { moments.append((until, .end(number, event))) }
        }
        moments.sort { $0.at < $1.at }
        let begin = ContinuousClock.now
        var windows: [Int: Int] = [:]
        return try await withThrowingTaskGroup(of: Duration?.self) { starts in
            for (at, moment) in moments {
                try await Task.sleep(until: begin + at, clock: .continuous)
                switch moment {
                case .begin(let number, let event):
                    self.say("  \(event.text)")
                    if event.action.nodes.isEmpty {
                        windows[number] = self.windows.open(at: self.recorder.now)
                    }
                    for node in try await self.begin(event.action) {
                        starts.addTask { try await self.waitUntilReady(node) }
                    }
                case .end(let number, let event):
                    try await self.end(event.action)
                    if let window = windows[number] {
                        self.windows.close(window, at: self.recorder.now)
                    }
                }
            }
            var times: [Duration] = []
            for try await time in starts { if let time { times.append(time) } }
            return times
        }
    }

    /// - Returns: Nil if the node does not become ready, which is reported as a violation.
    private func waitUntilReady(_ node: Int) async throws -> Duration? {
        let start = ContinuousClock.now
        do { try await self.cluster.waitUntilReady(node) } catch let error as NotReady {
            self.recorder.history.report(Violation(.cannotOpen, "\(error)"))
            return nil
        }
        self.windows.close(node: node, at: self.recorder.now)
        return ContinuousClock.now - start
    }

    /// - Returns: Nodes that were started.
    private func begin(_ action: ChaosScenario.Action) async throws -> [Int] {
        let now = self.recorder.now
        switch action {
        case .kill(let nodes):
            for node in nodes {
                _ = self.windows.open(at: now, node: node)
                self.cluster.send(SIGKILL, to: node)
            }
            for node in nodes { try await self.cluster.waitForEnd(node) }
        case .stop(let nodes):
            for node in nodes {
                _ = self.windows.open(at: now, node: node)
                self.cluster.send(SIGTERM, to: node)
            }
            for node in nodes { try await self.cluster.waitForEnd(node) }
        case .start(let nodes):
            for node in nodes { try self.cluster.start(node) }
            return nodes
        case .pause(let nodes):
            for node in nodes {
                _ = self.windows.open(at: now, node: node)
                self.cluster.send(SIGSTOP, to: node)
            }
        case .link(let links, let fault):
            self.cluster.links.set(fault, on: links)
            try self.cluster.networks.apply(links)
        case .flip(let bits, let files, let nodes):
            let window = self.windows.open(at: now)
            for node in nodes {
                let directories = [self.cluster.data(node)] + self.cluster.dataDisks(node)
                let count = try Damage.flip(bits, in: files, of: directories)
                self.say("    flipped \(count) bits in \(files.rawValue) of n\(node)")
            }
            self.windows.close(window, at: self.recorder.now)
        case .empty(let nodes):
            for node in nodes {
                guard !self.cluster.isRunning(node) else {
                    throw ChaosError("n\(node) is still running")
                }
                try Damage.empty(self.cluster.data(node))
            }
        case .replace(let node): try await self.replace(node)
        case .skew(let nodes, let seconds):
            for node in nodes { self.cluster.setSkew(node, seconds: seconds) }
        case .fill(let nodes):
            _ = self.windows.open(at: now)
            for node in nodes { try Damage.fill(self.cluster.data(node)) }
        case .slowDisk(let nodes, let rate):
            _ = self.windows.open(at: now)
            for node in nodes { try self.disks.throttle(node, self.cluster.pid(node), rate) }
        case .hangDisk(let nodes):
            _ = self.windows.open(at: now)
            for node in nodes { try self.disks.freeze(self.cluster.dataDisks(node)[0]) }
        case .cutPower(let nodes):
            for node in nodes { _ = self.windows.open(at: now, node: node) }
            try await self.disks.cutPower(nodes, of: self.cluster)
        case .writeBack(let nodes): try self.disks.writeBack(nodes, of: self.cluster)
        }
        return []
    }

    private func end(_ action: ChaosScenario.Action) async throws {
        switch action {
        case .pause(let nodes):
            for node in nodes {
                self.cluster.send(SIGCONT, to: node)
                self.windows.close(node: node, at: self.recorder.now)
            }
        case .link(let links, let fault):
            self.cluster.links.clear(fault, on: links)
            try self.cluster.networks.apply(links)
        case .fill(let nodes): for node in nodes { Damage.makeRoom(self.cluster.data(node)) }
        case .slowDisk(let nodes, _): for node in nodes { self.disks.endThrottling(node) }
        case .hangDisk(let nodes):
            for node in nodes { self.disks.thaw(self.cluster.dataDisks(node)[0]) }
        case .kill, .start, .stop, .flip, .empty, .replace, .skew, .cutPower, .writeBack: break
        }
    }

    /// Replaces a node in the layout by the new one that uses its emptied directory.
    private func replace(_ node: Int) async throws {
        guard let other = self.cluster.numbers.first(where: { $0 != node }) else { return }
        let admin = self.cluster.adminOrigin(other).description
        let deadline = ContinuousClock.now + .seconds(30)
        while true {
            do {
                _ = try await self.cluster.run(["layout", "replace", "n\(node)", "--admin", admin])
                return
            } catch {
                // The other node may not know the new one yet.
                guard ContinuousClock.now < deadline else { throw error }
                try await Task.sleep(for: .milliseconds(300))
            }
        }
    }

    /// Ends all faults and waits until all nodes are ready.
    func endFaults() async throws {
        self.disks.thawAll()
        for node in self.cluster.numbers {
            self.cluster.send(SIGCONT, to: node)
            Damage.makeRoom(self.cluster.data(node))
            self.disks.endThrottling(node)
            try self.cluster.start(node)
        }
        for node in self.cluster.numbers { try await self.cluster.waitUntilReady(node) }
    }
}
