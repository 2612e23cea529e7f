import NIOCore
package import Runtime
package import StoreModel
import Synchronization

/// The network between simulated machines.
///
/// Each request and each reply is a message of its own, which is delayed, lost, duplicated or reordered according to
/// ``LinkFaults``. A link is one direction between two machines; it can be cut (messages are lost) or clogged (messages
/// wait). Late requests may reach a machine after it has crashed and restarted.
package final class SimulatedNetwork: Sendable {
    private struct Host {
        let node: NodeID
        let address: String
        let machine: SimulatedMachine
        let life: Life
        let handler: any PeerHandler

        var isUp: Bool { self.life.isAlive }
    }

    private struct Link: Hashable {
        let source: String
        let target: String
    }

    private struct State {
        var faults = LinkFaults.none
        /// In the order in which they joined.
        var hosts: [Host] = []
        var cuts: Set<Link> = []
        /// For each node, those with which it has completed a handshake since either has joined.
        var connections: [NodeID: Set<NodeID>] = [:]
        /// Until when messages wait, in nanoseconds.
        var clogs: [Link: UInt64] = [:]
        /// Further delay of all messages from and to a machine, in nanoseconds.
        var distances: [String: UInt64] = [:]
        var pending: [SimulatedCall] = []
        var statistics = Statistics()
    }

    /// Totals of the run so far.
    package struct Statistics: Hashable, Sendable {
        package var sent = 0
        package var lost = 0
        package var duplicated = 0
        package var bodyBytes = 0
    }

    private let simulator: Simulator
    private let state = Mutex(State())

    package init(_ simulator: Simulator) { self.simulator = simulator }

    /// Adds a node, which can be called by its id, and as a seed by its address.
    ///
    /// - Returns: the network for the node's own calls.
    package func join(
        _ machine: SimulatedMachine,
        as node: NodeID,
        address: String,
        handler: any PeerHandler
    ) -> SimulatedPeers {
        let host = Host(node: node, address: address, machine: machine, life: machine.life, handler: handler)
        self.state.withLock { state in
            state.hosts.removeAll { $0.address == address || $0.node == node }
            state.hosts.append(host)
            state.connections[node] = nil
            for other in state.hosts { state.connections[other.node]?.remove(node) }
        }
        return SimulatedPeers(network: self, node: node, machine: machine)
    }

    package var statistics: Statistics { self.state.withLock { $0.statistics } }

    package func setFaults(_ faults: LinkFaults) { self.state.withLock { $0.faults = faults } }

    /// Loses all messages from one machine to another, until ``repairRound()``.
    package func cut(from source: SimulatedMachine, to target: SimulatedMachine) {
        let link = Link(source: source.name, target: target.name)
        self.state.withLock { _ = $0.cuts.insert(link) }
    }

    /// Delays all messages from one machine to another until `duration` has passed.
    package func clog(from source: SimulatedMachine, to target: SimulatedMachine, for duration: Duration) {
        let until = self.simulator.nanoseconds + duration.wholeNanoseconds
        self.state.withLock { $0.clogs[Link(source: source.name, target: target.name)] = until }
    }

    /// Makes each round trip between a machine and any other one longer by this time.
    package func move(_ machine: SimulatedMachine, away roundTrip: Duration) {
        self.state.withLock { $0.distances[machine.name] = roundTrip.wholeNanoseconds / 2 }
    }

    /// Restores all links that were cut.
    ///
    /// Clogged ones recover after their time.
    package func restoreLinks() { self.state.withLock { $0.cuts = [] } }

    /// Ends calls in flight to a node that has crashed: some fail now, the others time out.
    package func crashed(_ node: NodeID) {
        let broken = self.state.withLock { state in
            state.pending.removeAll { $0.isOver }
            return state.pending.filter { $0.target == node }
        }
        for call in broken where self.simulator.draw({ $0.chance(permille: 700) }) {
            let delay = self.simulator.draw { $0.number(in: 50...2_000) }
            self.simulator.after(.microseconds(delay)) { call.end(.failure(.disconnected)) }
        }
    }

    /// Removes all nodes and calls.
    package func drop() { self.state.withLock { $0 = State() } }
}

extension SimulatedNetwork {
    func call(
        _ target: NodeID,
        _ request: PeerMessage,
        within timeout: Duration,
        from source: NodeID,
        at machine: SimulatedMachine
    ) async throws(NetworkError) -> PeerMessage {
        if self.simulator.isOver {
            await self.simulator.randomDelay(microseconds: LinkFaults.none.delayMicroseconds)
            throw .cancelled
        }
        guard !Task.isCancelled else { throw .cancelled }
        let call = SimulatedCall(to: target)
        let result: CallResult = await withTaskCancellationHandler {
            await suspended { (wakeup: Wakeup<CallResult>) in
                call.onEnd { wakeup.resume(returning: $0) }
                guard !call.isOver else { return }
                self.begin(call, request, within: timeout, from: source, at: machine)
            }
        } onCancel: {
            call.end(.failure(.cancelled))
        }
        return try result.get()
    }

    func begin(
        _ call: SimulatedCall,
        _ request: PeerMessage,
        within timeout: Duration,
        from source: NodeID,
        at machine: SimulatedMachine
    ) {
        if self.simulator.isOver {
            return self.simulator.after(.microseconds(100)) { call.end(.failure(.cancelled)) }
        }
        // Weak: a call that outlasts the run is released with the network's state.
        call.timeout.arm { [weak call] in call?.end(.failure(.timedOut)) }
        self.simulator.set(call.timeout, after: timeout.wholeNanoseconds)
        let target = self.state.withLock { state in
            state.pending.append(call)
            if state.pending.count > 1_000 { state.pending.removeAll { $0.isOver } }
            state.statistics.bodyBytes += request.body.readableBytes
            return state.hosts.first { $0.node == call.target }
        }
        guard let target else {
            self.simulator.after(.microseconds(100)) { call.end(.failure(.unreachable)) }
            return
        }
        self.send(from: machine.name, to: target.machine.name) {
            self.arrive(call, request, from: source, at: machine)
        }
    }

    private func arrive(
        _ call: SimulatedCall,
        _ request: PeerMessage,
        from source: NodeID,
        at machine: SimulatedMachine
    ) {
        let host = self.state.withLock { state in
            state.hosts.first { $0.node == call.target }
        }
        guard let host else { return }
        guard host.isUp, self.connect(source, to: host) else {
            // Connection refused: the caller learns of it by a message like any other.
            self.send(from: host.machine.name, to: machine.name) {
                // The other copy of a duplicated request may have arrived before.
                call.end(.failure(call.isDelivered ? .disconnected : .unreachable))
            }
            return
        }
        call.deliver()
        if !host.life.isPaused, let reply = host.handler.tryHandle(request, from: source) {
            self.send(from: host.machine.name, to: machine.name) { call.end(.success(reply)) }
            return
        }
        host.life.run {
            let reply = await host.handler.handle(request, from: source, of: call.context)
            self.send(from: host.machine.name, to: machine.name) { call.end(.success(reply)) }
        }
    }

    /// Executes the handshake before the first request of a node to another one.
    ///
    /// - Returns: false if one of the two finds its directory rolled back.
    private func connect(_ source: NodeID, to listener: Host) -> Bool {
        let dialer: Host? = self.state.withLock { state in
            guard state.connections[source]?.contains(listener.node) != true else { return nil }
            return state.hosts.first { $0.node == source }
        }
        guard let dialer else { return true }
        // The request of a node that has crashed since was sent on a connection that is gone.
        guard dialer.isUp else { return false }
        guard listener.handler.confirm(dialer.handler.progress(of: listener.node), rememberedBy: source),
            dialer.handler.confirm(listener.handler.progress(of: source), rememberedBy: listener.node)
        else { return false }
        self.state.withLock { _ = $0.connections[source, default: []].insert(listener.node) }
        return true
    }

    /// Delivers a message: never, once or twice.
    private func send(from source: String, to target: String, _ deliver: @escaping @Sendable () -> Void) {
        let link = Link(source: source, target: target)
        let (faults, isCut, clog, distance) = self.state.withLock { state in
            state.statistics.sent += 1
            let distance = state.distances[source, default: 0] + state.distances[target, default: 0]
            return (state.faults, state.cuts.contains(link), state.clogs[link] ?? 0, distance)
        }
        let now = self.simulator.nanoseconds
        let (delays, isLost): ([UInt64], Bool) = self.simulator.draw { random in
            let isLost = random.chance(permille: faults.lossPermille)
            let count = random.chance(permille: faults.duplicatePermille) ? 2 : 1
            let delays = (0..<count).map { _ in
                let range =
                    random.chance(permille: faults.latePermille) ? faults.lateMicroseconds : faults.delayMicroseconds
                let wait = clog > now ? clog - now : 0
                return wait + distance + UInt64(random.number(in: range)) * 1_000
            }
            return (delays, isLost)
        }
        if isCut || isLost {
            self.state.withLock { $0.statistics.lost += 1 }
            return
        }
        if delays.count > 1 { self.state.withLock { $0.statistics.duplicated += 1 } }
        for delay in delays {
            let alarm = Alarm {
                // Messages in flight are lost, too, if the link is cut.
                guard !self.state.withLock({ $0.cuts.contains(link) }) else { return }
                deliver()
            }
            self.simulator.set(alarm, after: delay)
        }
    }

    /// Finds the node at an address.
    func connect(to address: String, from machine: SimulatedMachine) async throws(NetworkError) -> NodeID {
        await self.simulator.randomDelay(microseconds: 100...1_000)
        let node: NodeID? = self.state.withLock { state in
            guard let host = state.hosts.first(where: { $0.address == address }), host.isUp else { return nil }
            let there = Link(source: machine.name, target: host.machine.name)
            let back = Link(source: host.machine.name, target: machine.name)
            return state.cuts.contains(there) || state.cuts.contains(back) ? nil : host.node
        }
        guard let node else { throw .unreachable }
        return node
    }
}

/// The network as one node sees it.
package struct SimulatedPeers: Network, SeedConnector {
    let network: SimulatedNetwork
    let node: NodeID
    let machine: SimulatedMachine

    package func call(
        _ node: NodeID,
        _ request: PeerMessage,
        within timeout: Duration
    ) async throws(NetworkError) -> PeerMessage {
        try await self.network.call(node, request, within: timeout, from: self.node, at: self.machine)
    }

    package func send(
        _ request: PeerMessage,
        to node: NodeID,
        within timeout: Duration,
        completion: @escaping @Sendable (CallResult) -> Void
    ) {
        let call = SimulatedCall(to: node)
        call.onEnd(completion)
        self.network.begin(call, request, within: timeout, from: self.node, at: self.machine)
    }

    package func connect(to address: String) async throws(NetworkError) -> NodeID {
        try await self.network.connect(to: address, from: self.machine)
    }
}
