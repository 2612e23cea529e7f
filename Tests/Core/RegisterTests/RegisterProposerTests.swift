import StoreModel
import Testing

@testable import Register

/// Operations over three replicas, with their round trips counted.
struct RegisterProposerTests {
    private static func append(
        _ item: UInt64,
        onlyToEven: Bool = false,
        generation: UInt64 = 0
    ) -> @Sendable (RegisterProposer<Proposer>) async throws -> Changed<Append.Outcome> {
        { proposer in
            try await proposer.change(
                testKey,
                operation: OperationID(item),
                generation: generation,
                Append(item: item, onlyToEven: onlyToEven)
            )
        }
    }

    private static let read: @Sendable (RegisterProposer<Proposer>) async throws -> RegisterState = {
        try await $0.read(testKey, generation: 0)
    }

    @Test("A change takes two rounds: prepare and accept, six messages")
    func change() throws {
        let world = World(seed: 1)
        let changed = try Proposer(world).perform(Self.append(7))
        #expect(changed.outcome == .appended([7]))
        #expect(world.rounds == 2)
        #expect(world.singles == 0)
        #expect(world.messages == 6)
        #expect(world.pauses == [])
    }

    @Test("A change with a prepared ballot takes one round")
    func preparedChange() throws {
        let world = World(seed: 1)
        let proposer = Proposer(world)
        let prepared = try proposer.perform { try await $0.prepare(testKey) }
        #expect(world.rounds == 1)
        let changed = try proposer.perform {
            try await $0.change(testKey, operation: OperationID(7), generation: 0, from: prepared, Append(item: 7))
        }
        #expect(changed.state.ballot == prepared.ballot)
        #expect(world.rounds == 2)
        #expect(world.messages == 6)
    }

    @Test("An overtaken ballot costs two more rounds")
    func overtaken() throws {
        let world = World(seed: 1)
        let proposer = Proposer(world, node: 1)
        let prepared = try proposer.perform { try await $0.prepare(testKey) }
        _ = try Proposer(world, node: 2).perform(Self.append(1))
        let before = world.rounds
        let changed = try proposer.perform {
            try await $0.change(testKey, operation: OperationID(7), generation: 0, from: prepared, Append(item: 7))
        }
        #expect(changed.outcome == .appended([1, 7]))
        // The refused accept, then at most one prepare below the ballots seen, then both rounds.
        #expect((3...4).contains(world.rounds - before))
        let pause = try #require(world.pauses.first)
        #expect(pause >= .milliseconds(2) && pause < .milliseconds(6))
    }

    /// Two appends in a row by one proposer: the second has a promise for a third.
    private static func twoInRow(_ proposer: Proposer) throws -> Changed<Append.Outcome> {
        let first = try proposer.perform(Self.append(1))
        #expect(first.next == nil, "The first change has no promise for the next.")
        return try proposer.perform {
            try await $0.change(
                testKey,
                operation: OperationID(1 << 32),
                generation: 0,
                ownLastOperation: first.name,
                Append(item: 2)
            )
        }
    }

    private static func append(
        _ item: UInt64,
        from promise: PreparedBallot?,
        onlyToEven: Bool = false
    ) -> @Sendable (RegisterProposer<Proposer>) async throws -> Changed<Append.Outcome> {
        {
            try await $0.change(
                testKey,
                operation: OperationID(item << 32),
                generation: 0,
                from: promise,
                Append(item: item, onlyToEven: onlyToEven)
            )
        }
    }

    @Test("The third change in a row of one proposer takes one round: its ballot was promised before")
    func keptPromise() throws {
        let world = World(seed: 1)
        let proposer = Proposer(world)
        let second = try Self.twoInRow(proposer)
        let rounds = world.rounds
        let third = try proposer.perform(Self.append(3, from: second.next))
        #expect(third.outcome == .appended([1, 2, 3]))
        #expect(world.rounds == rounds + 1)
    }

    @Test("After another proposer's change, an accept promises no next ballot")
    func changeOfAnother() throws {
        let world = World(seed: 1)
        let proposer = Proposer(world, node: 1)
        let first = try proposer.perform(Self.append(1))
        _ = try Proposer(world, node: 2, round: 90).perform(Self.append(2))
        let third = try proposer.perform {
            try await $0.change(
                testKey,
                operation: OperationID(3),
                generation: 0,
                ownLastOperation: first.name,
                Append(item: 3)
            )
        }
        #expect(third.outcome == .appended([1, 2, 3]))
        #expect(third.next == nil)
    }

    @Test("An overtaken kept promise costs one round, and then the change prepares a new ballot")
    func outbidPromise() throws {
        let world = World(seed: 1)
        let proposer = Proposer(world, node: 1)
        let second = try Self.twoInRow(proposer)
        _ = try Proposer(world, node: 2, round: 90).perform(Self.append(8))
        let rounds = world.rounds
        let third = try proposer.perform(Self.append(3, from: second.next))
        #expect(third.outcome == .appended([1, 2, 8, 3]))
        #expect(world.rounds == rounds + 3)
    }

    @Test("A kept promise older than the recent operations fails no change: all replicas refuse it")
    func staleKeptPromise() throws {
        let world = World(seed: 1)
        let proposer = Proposer(world, node: 1)
        let second = try Self.twoInRow(proposer)
        let other = Proposer(world, node: 2, round: 90)
        for item in UInt64(10)..<40 { _ = try other.perform(Self.append(item)) }
        let third = try proposer.perform(Self.append(3, from: second.next))
        #expect(third.outcome == .appended([1, 2] + Array(10..<40) + [3]))
    }

    @Test("A negative result does not rely on a kept promise: the base is committed first")
    func negativeOnKeptPromise() throws {
        let world = World(seed: 1)
        let proposer = Proposer(world, node: 1)
        let second = try Self.twoInRow(proposer)
        let promise = try #require(second.next)
        #expect(promise.isChosen && !promise.isFresh)
        let third = try proposer.perform(Self.append(3, from: promise))
        #expect(third.outcome == .appended([1, 2, 3]))
        _ = try Proposer(world, node: 2, round: 90).perform(Self.append(4))
        // The promise shows three items, an odd number; now there are four.
        let late = try proposer.perform(
            Self.append(
                5,
                from: PreparedBallot(
                    ballot: proposer.ballot(above: third.state.ballot, for: testKey),
                    accepted: third.state.ballot,
                    value: third.state.value,
                    isChosen: true,
                    isFresh: false,
                    group: .of(3)
                ),
                onlyToEven: true
            )
        )
        #expect(late.outcome == .appended([1, 2, 3, 4, 5]))
    }

    @Test("An unneeded change takes one round and writes nothing")
    func unneeded() throws {
        let world = World(seed: 1)
        world.put(accept(ballot(5), value([1])), about: testKey, at: 0, 1, 2)
        let changed = try Proposer(world).perform(Self.append(7, onlyToEven: true))
        #expect(changed.outcome == .left([1]))
        #expect(world.rounds == 1)
        #expect(world.rows.allSatisfy { $0[testKey]?.accepted == ballot(5) })
    }

    @Test("A negative result on a value that only one replica has shown commits that value first")
    func negativeOnMinority() throws {
        let world = World(seed: 1)
        world.put(accept(ballot(5), value([1])), about: testKey, at: 0)
        world.isUp[2] = false
        let changed = try Proposer(world).perform(Self.append(7, onlyToEven: true))
        #expect(changed.outcome == .left([1]))
        #expect(world.rounds == 2)
        #expect(world.rows[1][testKey]?.value == value([1]))
    }

    @Test("A read takes one round, three messages, and writes nothing")
    func read() throws {
        let world = World(seed: 1)
        world.put(accept(ballot(5), value([1])), about: testKey, at: 0, 1, 2)
        let before = world.rows
        let state = try Proposer(world).perform(Self.read)
        #expect(state == RegisterState(ballot: ballot(5), value: value([1])))
        #expect(world.rounds == 1)
        #expect(world.messages == 3)
        #expect(world.rows == before)
    }

    @Test("Reading an absent register takes one round and writes no row")
    func readOfNothing() throws {
        let world = World(seed: 1)
        let state = try Proposer(world).perform(Self.read)
        #expect(state == RegisterState(ballot: .zero, value: nil))
        #expect(world.rounds == 1)
        #expect(world.rows.allSatisfy { $0.isEmpty })
    }

    @Test("Read repair sends the newest value to a majority without it")
    func readRepair() throws {
        let world = World(seed: 1)
        world.put(accept(ballot(5), value([1])), about: testKey, at: 0, 1, 2)
        world.put(accept(ballot(6), value([1, 2])), about: testKey, at: 0)
        world.isUp[2] = false
        let state = try Proposer(world).perform(Self.read)
        #expect(state.ballot == ballot(6))
        #expect(world.rounds == 1)
        #expect(world.singles == 1)
        #expect(world.rows[1][testKey]?.accepted == ballot(6))
    }

    @Test("A tombstone on one replica is completed before a read returns it")
    func halfTombstone() throws {
        let world = World(seed: 1)
        let tombstone = RegisterValue(
            changeNumber: 2,
            recentOperations: [OperationID(1), OperationID(2)],
            body: nil,
            hasGarbage: false
        )
        world.put(accept(ballot(6), tombstone), about: testKey, at: 0)
        world.isUp[2] = false
        let state = try Proposer(world).perform(Self.read)
        #expect(state == RegisterState(ballot: ballot(6), value: tombstone))
        #expect(world.rows[1][testKey]?.accepted == ballot(6))
    }

    @Test("A read whose repair is refused commits the value at a new ballot")
    func refusedRepair() throws {
        let world = World(seed: 1)
        world.put(accept(ballot(5), value([1])), about: testKey, at: 0, 1, 2)
        world.put(accept(ballot(6), value([1, 2])), about: testKey, at: 0)
        world.put(.prepare(ballot(8)), about: testKey, at: 1)
        world.isUp[2] = false
        let state = try Proposer(world).perform(Self.read)
        #expect(state.value == value([1, 2]))
        #expect(state.ballot > ballot(8))
        #expect(world.rows[1][testKey]?.accepted == state.ballot)
    }

    @Test("A recommit takes two rounds and changes only the ballot")
    func recommit() throws {
        let world = World(seed: 1)
        world.put(accept(ballot(5), value([1])), about: testKey, at: 0, 1, 2)
        let state = try Proposer(world).perform {
            try await $0.recommit(testKey, generation: 0, above: ballot(20))
        }
        #expect(state.value == value([1]))
        #expect(state.ballot > ballot(20))
        #expect(world.rounds == 2)
    }

    @Test("Operations succeed with one replica down; with two down they fail, and nothing was written")
    func replicasDown() throws {
        let world = World(seed: 1)
        world.isUp[0] = false
        #expect(try Proposer(world).perform(Self.append(7)).outcome == .appended([7]))
        #expect(world.rounds == 2)
        world.isUp[1] = false
        let error = RegisterError.unavailable(needed: 2, answered: 1, mayHaveHappened: false)
        #expect(throws: error) { try Proposer(world, node: 2).perform(Self.append(8)) }
        #expect(throws: error) { try Proposer(world, node: 3).perform(Self.read) }
        #expect(world.rows[2][testKey]?.value?.body == Append.body([7]))
    }

    @Test("A read gives up after three rounds without a majority, or after two slow ones")
    func noMajority() throws {
        for (isFar, rounds) in [(false, 3), (true, 2)] {
            let world = World(seed: 1, faults: Faults(isFar: isFar))
            (world.isUp[0], world.isUp[1]) = (false, false)
            #expect(throws: RegisterError.self) { try Proposer(world).perform(Self.read) }
            #expect(world.rounds == rounds)
        }
    }

    @Test("A corrupt row counts as no reply: with another replica down there is no majority")
    func damagedRow() throws {
        let world = World(seed: 1)
        world.isDamaged[0] = true
        #expect(try Proposer(world).perform(Self.append(7)).outcome == .appended([7]))
        world.isUp[1] = false
        #expect(throws: RegisterError.self) { try Proposer(world, node: 2).perform(Self.read) }
    }

    @Test("A change of an old generation fails behind the fence, without effect")
    func fence() throws {
        let world = World(seed: 1)
        world.rules.leastGeneration = 4
        #expect(throws: RegisterError.fenced(generation: 4)) {
            try Proposer(world).perform(Self.append(7, generation: 3))
        }
        #expect(world.rows.allSatisfy { $0[testKey]?.value?.body == nil })
        let changed = try Proposer(world, node: 2).perform(Self.append(8, generation: 4))
        #expect(changed.outcome == .appended([8]))
    }

    @Test("An old generation does not complete a minority's value behind the fence")
    func fencedRepair() throws {
        let world = World(seed: 1)
        world.put(accept(ballot(5), value([1])), about: testKey, at: 0)
        world.isUp[2] = false
        world.rules.leastGeneration = 4
        #expect(throws: RegisterError.fenced(generation: 4)) {
            try Proposer(world).perform(Self.read)
        }
        // The deletion of the bucket reads with its own generation and completes the value.
        let state = try Proposer(world, node: 2).perform {
            try await $0.read(testKey, generation: 4)
        }
        #expect(state.value == value([1]))
    }

    @Test("A change gets a ballot above the one that it asks for")
    func retryAbove() throws {
        struct Above: RegisterChange {
            let ceiling: Ballot

            func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Ballot> {
                ballot > self.ceiling ? .write(body: [], hasGarbage: false, ballot) : .retry(above: self.ceiling)
            }
        }
        let world = World(seed: 1)
        let changed = try Proposer(world).perform {
            try await $0.change(testKey, operation: OperationID(1), generation: 0, Above(ceiling: ballot(1_000)))
        }
        #expect(changed.outcome > ballot(1_000))
        #expect(world.rounds == 3)
    }

    /// One append in a proposal whose accepts `beforeAccept` can prevent.
    private static func append(
        _ item: UInt64,
        beforeAccept: @escaping @Sendable (Ballot) -> Set<Int>
    ) -> @Sendable (RegisterProposer<Proposer>) async throws -> CombinedResult {
        { proposer in
            await proposer.change(
                testKey,
                operation: OperationID(item),
                generation: 0,
                ChangeOptions(deadline: .seconds(10)),
                CombinedChange([Append(item: item)])
            ) { ballot, _ in beforeAccept(ballot) }
        }
    }

    @Test("A change that is withdrawn before its accept writes nothing")
    func withdrawn() throws {
        let world = World(seed: 1)
        world.put(accept(ballot(5), value([1])), about: testKey, at: 0, 1, 2)
        let end = try Proposer(world).perform(
            Self.append(7) { ballot in
                #expect(ballot.round > 5)
                return [0]
            }
        )
        #expect(try end.result.get() == nil)
        #expect(world.rounds == 1, "No accept was sent: the base needs no commit.")
        #expect(world.rows.allSatisfy { $0[testKey]?.accepted == ballot(5) })
    }

    @Test("A change withdrawn before a second accept ends once the first can have no effect")
    func withdrawnLater() throws {
        final class Counter: @unchecked Sendable {
            // Unchecked: used on the executor's one thread.
            var calls = 0
        }
        let world = World(seed: 1)
        let counter = Counter()
        let end = try Proposer(world).perform(
            Self.append(7) { _ in
                counter.calls += 1
                if counter.calls == 2 { return [0] }
                // A higher ballot overtakes: two replicas refuse the first accept, the third is unreachable.
                world.put(.prepare(ballot(1_000)), about: testKey, at: 0, 1)
                world.isUp[2] = false
                return []
            }
        )
        #expect(try end.result.get() == nil)
        let state = try Proposer(world, node: 2).perform(Self.read)
        #expect(state.ballot != .zero, "The absent register was committed above the lost accept.")
        #expect(state.body == nil)
    }

    @Test("An accept whose reply was lost is found again, and applied once")
    func lostAcknowledgement() throws {
        let world = World(seed: 1)
        let end = try Proposer(world).perform(
            Self.append(7) { ballot in
                guard ballot.round < 500 else { return [] }
                // One replica accepts; then another proposer prepares and continues from there.
                let sent = RegisterValue.first(body: Append.body([7]), operation: OperationID(7))
                world.put(accept(ballot, sent), about: testKey, at: 0)
                world.put(.prepare(testBallot(1_000)), about: testKey, at: 0, 1, 2)
                let next = RegisterValue.following(
                    sent,
                    operation: OperationID(8),
                    body: Append.body([7, 8]),
                    hasGarbage: false
                )
                world.put(accept(testBallot(1_000), next), about: testKey, at: 0, 1, 2)
                return []
            }
        )
        guard case .wrote(let outcome)?? = try end.result.get()?.outcome.first else {
            Issue.record("The change was not made.")
            return
        }
        #expect(outcome as? Append.Outcome == .appended([7]))
        let state = try Proposer(world, node: 2).perform(Self.read)
        #expect(state.body == Append.body([7, 8]))
    }

    @Test("Contention ends at the deadline, without effect")
    func contention() throws {
        let world = World(seed: 1)
        for replica in 0..<3 {
            world.put(
                .prepare(Ballot(round: 1 << 60, node: 1, incarnation: 1, sequence: 1)),
                about: testKey,
                at: replica
            )
        }
        // A proposer whose ballots always lie below the promised ones.
        final class Slow: RegisterReplicas, @unchecked Sendable {
            // Unchecked: used on the executor's one thread.
            let inner: Proposer
            var drawn: UInt64 = 0

            init(_ inner: Proposer) { self.inner = inner }

            func group(of key: RegisterKey) -> ReplicaGroup { .of(3) }

            func gather(
                _ request: RegisterRequest,
                about key: RegisterKey,
                of group: ReplicaGroup,
                _ options: RoundOptions,
                enough: ([(replica: Int, reply: RegisterReply)]) -> Bool
            ) async -> [(replica: Int, reply: RegisterReply)] {
                self.drawn += 1
                await self.inner.sleep(.milliseconds(1))
                return (0..<3).map { (replica: $0, reply: .conflict(newest: .zero)) }
            }

            func send(
                _ request: RegisterRequest,
                about key: RegisterKey,
                of group: ReplicaGroup,
                replica: Int
            ) async -> RegisterReply? { nil }

            func ballot(above other: Ballot, for key: RegisterKey) -> Ballot {
                self.inner.ballot(above: other, for: key)
            }

            func pause(upTo longest: Duration) async { await self.inner.pause(upTo: longest) }

            var uptime: Duration { self.inner.uptime }
        }
        let slow = Slow(Proposer(world))
        #expect(throws: RegisterError.contended) {
            try slow.inner.perform { _ in
                try await RegisterProposer(replicas: slow).change(
                    testKey,
                    operation: OperationID(7),
                    generation: 0,
                    deadline: .seconds(1),
                    Append(item: 7)
                )
            }
        }
        #expect(slow.drawn > 20)
        #expect(world.executor.nanoseconds < 1_200_000_000)
        #expect(world.pauses.max() == .milliseconds(50))
    }

    @Test("No ballot is drawn above the highest: a register that has promised it stays unchanged")
    func highestBallot() throws {
        let world = World(seed: 1)
        world.put(.prepare(ballot(Ballot.highestRound)), about: testKey, at: 0, 1, 2)
        let proposer = Proposer(world)
        #expect(throws: RegisterError.contended) {
            try proposer.perform { registers throws(RegisterError) in
                try await registers.change(
                    testKey,
                    operation: OperationID(7),
                    generation: 0,
                    deadline: .milliseconds(500),
                    Append(item: 7)
                )
            }
        }
        let drawn = world.requests.compactMap { request -> Ballot? in
            if case .prepare(let ballot) = request { ballot } else { nil }
        }
        #expect(drawn.count == 1, "The first prepare shows the highest ballot.")
        #expect(drawn.allSatisfy { $0.round <= Ballot.highestRound })
    }
}

/// ``ballot(_:_:)`` for places where a parameter hides it.
private func testBallot(_ round: UInt64) -> Ballot { ballot(round) }
