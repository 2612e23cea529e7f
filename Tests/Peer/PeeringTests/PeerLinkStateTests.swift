import NIOCore
import Runtime
import TestSupport
import Testing

@testable import Peering

/// The state machine alone: no sockets, and a clock that the tests turn.
struct PeerLinkStateTests {
    private final class Call {
        var id: ObjectIdentifier { ObjectIdentifier(self) }
    }

    private final class Connection {}

    private typealias State = PeerLinkState<Call, Connection>

    private let begin = NIODeadline.uptimeNanoseconds(1_000_000_000)

    private func link(adjust: (inout PeeringSettings) -> Void = { _ in }) throws -> State {
        PeerLinkState(
            try PeerPair.settings(PeerPair.clientNode) {
                $0.backOffMin = .milliseconds(50)
                $0.backOffMax = .milliseconds(300)
                $0.reconnectTimeout = .milliseconds(100)
                adjust(&$0)
            }
        )
    }

    private func start(
        _ call: Call,
        on link: inout State,
        after milliseconds: Int64 = 0,
        for timeout: Int64 = 5_000
    ) -> State.Start {
        let now = self.begin + .milliseconds(milliseconds)
        return link.start(call.id, call, deadline: now + .milliseconds(timeout), at: now)
    }

    @Test("The first call connects, the next ones wait, and all are sent in order")
    func connecting() throws {
        var link = try self.link()
        let calls = (0..<4).map { _ in Call() }
        let starts = calls.prefix(3).map { self.start($0, on: &link) }
        #expect(starts == [.connect, .wait, .wait])
        let connection = Connection()
        #expect(link.connected(connection) == true)
        #expect(self.start(calls[3], on: &link) == .send)
        var order: [ObjectIdentifier] = []
        while let (id, _) = link.nextToSend() {
            order.append(id)
            link.sent(id, on: connection, stream: UInt64(order.count))
            link.checkInvariants()
        }
        #expect(order == calls.map(\.id))
        #expect(link.end(calls[2].id)?.stream?.number == 3)
        #expect(link.end(calls[2].id) == nil)
    }

    @Test("After a failure calls fail at once, for a pause that doubles up to its maximum")
    func backOff() throws {
        var link = try self.link()
        var now: Int64 = 0
        for pause in [50, 100, 200, 300, 300] as [Int64] {
            let call = Call()
            #expect(self.start(call, on: &link, after: now) == .connect)
            let unsent = link.connectFailed(at: self.begin + .milliseconds(now))
            #expect(unsent.map(\.id) == [call.id])
            now += pause - 1
            #expect(self.start(Call(), on: &link, after: now) == .fail(.unreachable))
            now += 1
        }
        _ = link.connectFailed(at: self.begin + .milliseconds(now))
        link.resetBackOff()
        #expect(self.start(Call(), on: &link, after: now) == .connect)
    }

    @Test("A call to a node that was unreachable waits for a connection for a short time only")
    func reconnectTimeout() throws {
        var link = try self.link()
        _ = self.start(Call(), on: &link)
        _ = link.connectFailed(at: self.begin)
        _ = link.takeTimer()
        _ = link.expired(at: self.begin)
        let call = Call()
        #expect(self.start(call, on: &link, after: 50) == .connect)
        #expect(link.takeTimer() == self.begin + .milliseconds(150))
        let expired = link.expired(at: self.begin + .milliseconds(150))
        #expect(expired.map(\.id) == [call.id])
        #expect(expired.map(\.error) == [.unreachable])
    }

    @Test("The timer is set only for a call that expires before it fires")
    func timer() throws {
        var link = try self.link()
        let calls = (0..<3).map { _ in Call() }
        var timers: [NIODeadline?] = []
        for (call, timeout) in zip(calls, [500, 700, 300] as [Int64]) {
            _ = self.start(call, on: &link, for: timeout)
            timers.append(link.takeTimer())
        }
        #expect(timers == [self.begin + .milliseconds(500), nil, self.begin + .milliseconds(300)])
        let expired = link.expired(at: self.begin + .milliseconds(300))
        #expect(expired.map(\.id) == [calls[2].id])
        #expect(expired.map(\.error) == [.timedOut])
        _ = link.end(calls[2].id)
        link.resetTimer()
        #expect(link.takeTimer() == self.begin + .milliseconds(500))
    }

    @Test("When a peer leaves, the calls that were sent go on and the others fail")
    func leaving() throws {
        var link = try self.link()
        let (sent, waiting) = (Call(), Call())
        let connection = Connection()
        _ = self.start(sent, on: &link)
        _ = link.connected(connection)
        _ = link.nextToSend()
        link.sent(sent.id, on: connection, stream: 1)
        _ = self.start(waiting, on: &link)
        #expect(link.leaves(connection)?.map(\.id) == [waiting.id])
        #expect(link.leaves(connection) == nil)
        #expect(self.start(Call(), on: &link) == .connect)
        #expect(link.end(sent.id)?.stream?.connection === connection)
        #expect(link.closed(connection) == nil)
    }

    @Test("More calls than the bound are refused, and all after the end")
    func refusals() throws {
        var link = try self.link { $0.callsPerPeer = 2 }
        let calls = (0..<3).map { _ in Call() }
        let starts = calls.map { self.start($0, on: &link) }
        #expect(starts == [.connect, .wait, .fail(.overloaded)])
        #expect(self.start(Call(), on: &link, for: 0) == .fail(.timedOut))
        let end = link.shutDown()
        #expect(end.unsent.map(\.id) == calls.prefix(2).map(\.id))
        #expect(self.start(Call(), on: &link) == .fail(.unreachable))
        #expect(link.connected(Connection()) == false)
    }
}

// MARK: - Any order of events

extension PeerLinkStateTests {
    /// Does what ``PeerLink`` does, with events drawn from a seed.
    private struct Shell {
        var link: State
        var now: NIODeadline
        var calls: [Call] = []
        var ends: [ObjectIdentifier: Int] = [:]
        var timer: NIODeadline?
        var isConnecting = false
        var inFlight: [(call: Call, connection: Connection)] = []

        mutating func end(_ calls: [Call]) {
            for call in calls { self.ends[call.id, default: 0] += 1 }
        }

        mutating func start(timeout: Int64) {
            let call = Call()
            self.calls.append(call)
            let deadline = self.now + .milliseconds(timeout)
            switch self.link.start(call.id, call, deadline: deadline, at: self.now) {
            case .fail: self.end([call])
            case .connect: self.isConnecting = true
            case .wait, .send: break
            }
        }

        mutating func connect(succeeds: Bool) {
            guard self.isConnecting else { return }
            self.isConnecting = false
            if !succeeds || !self.link.connected(Connection()) {
                self.end(self.link.connectFailed(at: self.now))
            }
        }

        mutating func send() {
            guard let connection = self.link.connection, let (id, call) = self.link.nextToSend() else { return }
            self.link.sent(id, on: connection, stream: 1)
            self.inFlight.append((call, connection))
        }

        mutating func finish(_ call: Call) {
            if let entry = self.link.end(call.id) { self.end([entry.call]) }
        }

        mutating func close(_ connection: Connection) {
            for sent in self.inFlight where sent.connection === connection {
                self.finish(sent.call)
            }
            self.inFlight.removeAll { $0.connection === connection }
            self.end(self.link.closed(connection) ?? [])
        }

        mutating func turnClock(by milliseconds: Int64) {
            self.now = self.now + .milliseconds(milliseconds)
            if let timer = self.link.takeTimer() { self.timer = timer }
            guard let timer = self.timer, timer <= self.now else { return }
            self.timer = nil
            for (id, _) in self.link.expired(at: self.now) {
                if let entry = self.link.end(id) { self.end([entry.call]) }
            }
            self.link.resetTimer()
        }
    }

    @Test("Each call ends once, in any order of events", arguments: UInt64(0)..<32)
    func anyOrder(seed: UInt64) throws {
        var random = SplitMix64(seed: seed)
        var shell = Shell(link: try self.link { $0.callsPerPeer = 20 }, now: self.begin)
        for _ in 0..<2_000 {
            switch Int.random(in: 0..<12, using: &random) {
            case 0...3: shell.start(timeout: Int64.random(in: 0...300, using: &random))
            case 4: shell.connect(succeeds: Bool.random(using: &random))
            case 5...7: shell.send()
            case 8:
                if let call = shell.calls.randomElement(using: &random) { shell.finish(call) }
            case 9:
                guard Int.random(in: 0..<5, using: &random) == 0, let connection = shell.link.connection else {
                    continue
                }
                shell.end(shell.link.leaves(connection) ?? [])
            case 10:
                let connection = shell.inFlight.randomElement(using: &random)?.connection
                if let connection = connection ?? shell.link.connection { shell.close(connection) }
            default: shell.turnClock(by: Int64.random(in: 0...100, using: &random))
            }
            shell.link.checkInvariants()
        }
        let end = shell.link.shutDown()
        shell.end(end.unsent)
        for connection in end.connections { shell.close(connection) }
        #expect(shell.calls.allSatisfy { shell.ends[$0.id] == 1 })
        #expect(shell.calls.count > 500)
    }
}
