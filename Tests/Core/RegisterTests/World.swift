import Register
import StoreModel
import TestSupport

/// Faults of messages, replicas and proposers.
struct Faults: Sendable {
    /// Of 100 messages, requests and replies together.
    var lost = 0
    var doubled = 0
    /// Messages that take up to a second.
    var late = 0
    /// Restarts of replicas in one second of virtual time.
    var restarts = 0
    /// Of 20 operations, those during which the proposer crashes.
    var crashes = 0
    /// Each message takes 100 ms, as between continents.
    var isFar = false

    static let none = Faults()

    /// A random mixture of faults.
    static func some(_ random: inout SplitMix64) -> Faults {
        Faults(
            lost: [0, 5, 20].randomElement(using: &random) ?? 0,
            doubled: [0, 10, 30].randomElement(using: &random) ?? 0,
            late: [0, 5, 20].randomElement(using: &random) ?? 0,
            restarts: [0, 10, 200].randomElement(using: &random) ?? 0,
            crashes: [0, 2, 6].randomElement(using: &random) ?? 0
        )
    }
}

/// Injected bugs: each breaks one rule, to prove that the checker detects it.
enum InjectedBug: CaseIterable, Sendable {
    case none
    /// One reply counts as a majority.
    case quorumOfOne
    /// A replica loses its promises when it restarts.
    case forgottenPromises
    /// A replica accepts any ballot, whatever it has promised.
    case brokenPromises
    /// Values lack their recent operations: an operation does not find its id.
    case retryWithoutDeduplication
    /// A proposer returns a result that relies on a kept promise.
    case staleAnswers
}

/// Replicas in memory, and the network between them and the proposers.
final class World: @unchecked Sendable {
    // Unchecked: all access happens on the one thread of the executor.
    let executor: SeededExecutor
    let count: Int
    let injectedBug: InjectedBug
    var faults: Faults
    /// The rows of each replica.
    private(set) var rows: [[RegisterKey: AcceptorRow]]
    /// The rows of a replica after a restart that loses promises.
    private var rowsWithoutPromises: [[RegisterKey: AcceptorRow]]
    var isUp: [Bool]
    /// The current layout's epoch: messages of another one get no reply.
    var epoch: UInt64 = 1
    var quorum: Quorum
    /// Replicas whose rows are damaged.
    var isDamaged: [Bool]
    var rules = AcceptorRules()
    /// The floor of each replica, raised by erased rows.
    private(set) var floors: [Ballot]
    /// False injects a bug: an erased row leaves no floor.
    var leavesFloor = true
    /// Rounds, requests to single replicas, and messages to replicas in all.
    private(set) var rounds = 0
    private(set) var singles = 0
    private(set) var messages = 0
    /// The longest duration of each pause.
    private(set) var pauses: [Duration] = []
    /// The request of each round.
    private(set) var requests: [RegisterRequest] = []

    var timeout: Duration { .milliseconds(self.faults.isFar ? 1_000 : 50) }

    init(seed: UInt64, count: Int = 3, faults: Faults = .none, injectedBug: InjectedBug = .none) {
        self.executor = SeededExecutor(seed: seed)
        self.count = count
        self.quorum = Quorum(majorityOf: count)
        self.faults = faults
        self.injectedBug = injectedBug
        self.rows = Array(repeating: [:], count: count)
        self.rowsWithoutPromises = self.rows
        self.floors = Array(repeating: .zero, count: count)
        self.isUp = Array(repeating: true, count: count)
        self.isDamaged = Array(repeating: false, count: count)
    }

    /// Executes a request on replicas, without the network.
    @discardableResult
    func put(_ request: RegisterRequest, about key: RegisterKey, at replicas: Int...) -> [RegisterReply] {
        replicas.map { self.answer(request, key, $0) }
    }

    func forget(_ key: RegisterKey, at replica: Int) { self.rows[replica][key] = nil }

    func countRound(_ request: RegisterRequest) {
        self.rounds += 1
        self.requests.append(request)
    }

    func countSingle() { self.singles += 1 }
    func countPause(_ longest: Duration) { self.pauses.append(longest) }

    /// Sends a request; `reply` is called for each reply, which can be twice.
    func send(
        _ request: RegisterRequest,
        about key: RegisterKey,
        to replica: Int,
        under epoch: UInt64,
        _ reply: @escaping (RegisterReply?) -> Void
    ) {
        self.messages += 1
        for _ in 0..<(self.executor.random.chance(self.faults.doubled) ? 2 : 1)
        where !self.executor.random.chance(self.faults.lost) {
            self.executor.schedule(after: self.delay()) {
                guard self.isUp[replica], self.epoch == epoch else { return }
                let answer = self.answer(request, key, replica)
                guard !self.executor.random.chance(self.faults.lost) else { return }
                self.executor.schedule(after: self.delay()) {
                    reply(answer == .corrupt ? nil : answer)
                }
            }
        }
    }

    private func delay() -> Duration {
        if self.faults.isFar { return .milliseconds(100) }
        let random = self.executor.random.next()
        let isLate = self.executor.random.chance(self.faults.late)
        return isLate ? .microseconds(random % 1_000_000) : .microseconds(500 + random % 2_000)
    }

    private func answer(_ request: RegisterRequest, _ key: RegisterKey, _ replica: Int) -> RegisterReply {
        if self.isDamaged[replica] { return .corrupt }
        var row = self.rows[replica][key] ?? AcceptorRow()
        var rules = self.rules
        rules.floor = max(rules.floor, self.floors[replica])
        defer { self.rows[replica][key] = row.isNeeded(floor: rules.floor) ? row : nil }
        switch request {
        case .erase(let tombstone):
            return row.erase(tombstone, floor: &self.floors[replica], leavesFloor: self.leavesFloor)
        case .repair(let ballot, let value):
            return row.accept(ballot, value, generation: .max, rules: rules)
        case .prepare(let ballot): return row.prepare(ballot, floor: rules.floor)
        case .read: return row.read()
        case .readIfChanged(let known): return row.read(unless: known)
        case .accept(let ballot, var value, let generation, let next):
            if self.injectedBug == .brokenPromises { row = AcceptorRow() }
            if self.injectedBug == .retryWithoutDeduplication { value.recentOperations = [] }
            let reply = row.accept(ballot, value, generation: generation, next: next, rules: rules)
            if reply == .accepted { self.rowsWithoutPromises[replica][key] = row }
            return reply
        }
    }

    /// Stops a replica and restarts it with its durable rows.
    func restart(_ replica: Int, after pause: Duration) {
        self.isUp[replica] = false
        self.executor.schedule(after: pause) {
            self.isUp[replica] = true
            if self.injectedBug == .forgottenPromises {
                self.rows[replica] = self.rowsWithoutPromises[replica]
            }
        }
    }
}

/// One proposer process, with its network and clock.
final class Proposer: RegisterReplicas, @unchecked Sendable {
    // Unchecked: all access happens on the one thread of the executor.
    let world: World
    let node: UInt16
    let incarnation: UInt32
    /// A crashed proposer neither sends nor receives messages.
    var hasStopped = false
    /// The id of its last change, and the ballot promised with it.
    var ownLastOperation: OperationID?
    var kept: PreparedBallot?
    private var sequence: UInt16 = 0
    private var round: UInt64

    /// `round` replaces the clock: the first ballot lies above it.
    init(_ world: World, node: UInt16 = 1, incarnation: UInt32 = 1, round: UInt64 = 50) {
        self.world = world
        self.node = node
        self.incarnation = incarnation
        self.round = round
    }

    var registers: RegisterProposer<Proposer> { RegisterProposer(replicas: self) }

    func group(of key: RegisterKey) -> ReplicaGroup {
        self.world.injectedBug == .quorumOfOne
            ? .test(.anyOne(of: self.world.count)) : .test(self.world.quorum, self.world.epoch)
    }

    private enum Event: Sendable {
        case reply(Int, RegisterReply?)
        case timedOut
        case stragglersTimedOut
    }

    func gather(
        _ request: RegisterRequest,
        about key: RegisterKey,
        of group: ReplicaGroup,
        _ options: RoundOptions,
        enough: ([(replica: Int, reply: RegisterReply)]) -> Bool
    ) async -> [(replica: Int, reply: RegisterReply)] {
        let world = self.world
        world.countRound(request)
        let (events, inbox) = AsyncStream.makeStream(of: Event.self)
        for replica in 0..<world.count {
            world.send(request, about: key, to: replica, under: group.epoch) {
                inbox.yield(.reply(replica, $0))
            }
        }
        world.executor.schedule(after: world.timeout) { inbox.yield(.timedOut) }
        var replies: [(replica: Int, reply: RegisterReply)] = []
        var heard: Set<Int> = []
        var isWaiting = false
        for await event in events {
            await self.suspendIfStopped()
            switch event {
            case .timedOut, .stragglersTimedOut: return replies
            case .reply(let replica, let reply):
                guard heard.insert(replica).inserted else { continue }
                if let reply { replies.append((replica, reply)) }
            }
            if heard.count == world.count || enough(replies) { break }
            if let patience = options.stragglerTimeout, !isWaiting, group.quorum.isMet(by: replies.map(\.replica)) {
                isWaiting = true
                world.executor.schedule(after: patience) { inbox.yield(.stragglersTimedOut) }
            }
        }
        return replies
    }

    func send(
        _ request: RegisterRequest,
        about key: RegisterKey,
        of group: ReplicaGroup,
        replica: Int
    ) async -> RegisterReply? {
        self.world.countSingle()
        let (events, inbox) = AsyncStream.makeStream(of: RegisterReply?.self)
        self.world.send(request, about: key, to: replica, under: group.epoch) { inbox.yield($0) }
        self.world.executor.schedule(after: self.world.timeout) { inbox.yield(nil) }
        for await event in events {
            await self.suspendIfStopped()
            return event
        }
        return nil
    }

    func ballot(above other: Ballot, for key: RegisterKey) -> Ballot {
        self.sequence += 1
        self.round = max(self.round, other.round) + 1
        return Ballot(round: self.round, node: self.node, incarnation: self.incarnation, sequence: self.sequence)
    }

    func pause(upTo longest: Duration) async {
        self.world.countPause(longest)
        let share = Int(self.world.executor.random.next() % 1_001)
        await self.sleep(longest * share / 1_000)
    }

    func sleep(_ time: Duration) async {
        let (events, inbox) = AsyncStream.makeStream(of: Void.self)
        self.world.executor.schedule(after: time) { inbox.yield(()) }
        for await _ in events { break }
        await self.suspendIfStopped()
    }

    private func suspendIfStopped() async {
        // Never resumed: the process has crashed.
        guard self.hasStopped else { return }
        await unsafe withUnsafeContinuation { (_: UnsafeContinuation<Void, Never>) in }
    }

    var uptime: Duration { .nanoseconds(self.world.executor.nanoseconds) }
}

/// The call has not returned, and no task or timer is left.
struct Stuck: Error {}

extension Proposer {
    private final class Box<Value>: @unchecked Sendable {
        // Unchecked: see the executor.
        var value: Result<Value, any Error>?
    }

    /// Runs one operation to its end.
    func perform<Value: Sendable>(
        _ work: @escaping @Sendable (RegisterProposer<Proposer>) async throws -> Value
    ) throws -> Value {
        let box = Box<Value>()
        self.world.executor.start {
            do {
                box.value = .success(try await work(self.registers))
            } catch { box.value = .failure(error) }
        }
        self.world.executor.run { box.value != nil }
        guard let result = box.value else { throw Stuck() }
        return try result.get()
    }
}

extension ReplicaGroup {
    /// Replicas of a test: members numbered by index.
    static func test(_ quorum: Quorum, _ epoch: UInt64 = 1, isJoint: Bool = false) -> ReplicaGroup {
        ReplicaGroup(
            epoch: epoch,
            members: (0..<quorum.count).map { NodeID(high: 0, low: UInt64($0)) },
            quorum: quorum,
            isJoint: isJoint
        )
    }

    /// A group of so many replicas with a majority quorum.
    static func of(_ count: Int) -> ReplicaGroup { .test(Quorum(majorityOf: count)) }
}
