import Content
import Register
import Runtime
import StoreModel
import Synchronization
import Testing

@testable import Coordinator
@testable import MetadataClient

/// Changes that share one proposal: their references and results.
struct BatchTests {
    private struct Refused: Error {}

    private static func ballot(_ round: UInt64) -> Ballot {
        Ballot(round: round, node: 1, incarnation: 1, sequence: 1)
    }

    private static let key = RegisterKey.layout

    /// A change with a reference up to round 10; `raise` is called to raise that.
    private static func change(
        mayYield: Bool = false,
        raise: @escaping @Sendable (Ballot) throws -> Void = { _ in }
    ) -> QueuedChange {
        var terms = WriteTerms(mayYield: mayYield)
        terms.reference = ReferenceGuard(ceiling: Self.ballot(10)) { try raise($0) }
        let deadline = MonotonicInstant(nanoseconds: 0)
        return QueuedChange(WriteTombstoneChange(), terms, deadline: deadline)
    }

    @Test("Before an accept the ceiling of each writer's reference is raised, or it leaves")
    func references() async {
        let raised = Mutex<[String]>([])
        func batch() -> Batch {
            Batch(
                Self.key,
                [
                    Self.change { _ in raised.withLock { $0.append("first") } },
                    Self.change { _ in raised.withLock { $0.append("second") } },
                    Self.change { _ in throw Refused() },
                    Self.change { _ in raised.withLock { $0.append("kept") } },
                    Self.change { _ in raised.withLock { $0.append("left out") } },
                ]
            )
        }
        let outcome: CombinedChange.Outcome = [.wrote(true), .wrote(true), .wrote(true), .kept(false), nil]
        var low = batch()
        #expect(await low.prepare(outcome, at: Self.ballot(10)) == [])
        #expect(raised.withLock { $0 } == [], "The ceiling covers it.")
        var high = batch()
        #expect(await high.prepare(outcome, at: Self.ballot(11)) == [2])
        #expect(Set(raised.withLock { $0 }) == ["first", "second"])
        raised.withLock { $0 = [] }
        var broken = batch()
        #expect(await broken.prepareFirst(outcome, at: Self.ballot(11)) == [])
        #expect(raised.withLock { $0 } == ["first"], "The injected bug raises one only.")
    }

    private static func describe(_ change: QueuedChange) async -> String {
        switch await change.result.value {
        case .success: "made"
        case .failure(let error as RegisterError): "\(error)"
        case .failure(let error): "\(type(of: error))"
        }
    }

    private static func end(_ error: RegisterError, lost: Int = 0) -> CombinedResult {
        CombinedResult(result: .failure(error), lost: lost)
    }

    @Test("Only the changes that an accept was sent with have an unknown outcome")
    func uncertain() async {
        let (sent, unsent) = (Self.change(), Self.change())
        var batch = Batch(Self.key, [sent, unsent])
        _ = await batch.prepare([.wrote(true), nil], at: Self.ballot(1))
        #expect(batch.finish(Self.end(.unknownOutcome)).isEmpty)
        #expect(await Self.describe(sent) == "unknownOutcome")
        #expect(await Self.describe(unsent) == "contended")
    }

    @Test("A change that left the batch gets the reason, unless it may have been sent before")
    func withdrawn() async {
        let raise: @Sendable (Ballot) throws -> Void = { _ in throw Refused() }
        // Withdrawn before any accept, then an unknown outcome: certainly no effect.
        let early = Self.change(raise: raise)
        var first = Batch(Self.key, [early, Self.change()])
        #expect(await first.prepare([.wrote(true), .kept(true)], at: Self.ballot(11)) == [0])
        _ = await first.prepare([nil, .kept(true)], at: Self.ballot(11))
        _ = first.finish(Self.end(.unknownOutcome))
        #expect(await Self.describe(early) == "Refused")
        // Sent once, withdrawn later: its outcome is unknown, too.
        let late = Self.change(raise: raise)
        var second = Batch(Self.key, [late, Self.change()])
        #expect(await second.prepare([.wrote(true), .kept(true)], at: Self.ballot(9)) == [])
        #expect(await second.prepare([.wrote(true), .kept(true)], at: Self.ballot(11)) == [0])
        _ = second.finish(Self.end(.unknownOutcome))
        #expect(await Self.describe(late) == "unknownOutcome")
    }

    @Test("Changes that were not part of the chosen value are proposed again, in order")
    func rest() async {
        let changes = (0..<4).map { _ in Self.change() }
        let batch = Batch(Self.key, changes)
        let changed = Changed<CombinedChange.Outcome>(
            outcome: [nil, .wrote(true), .damaged, nil],
            state: RegisterState(ballot: .zero, value: nil)
        )
        let rest = batch.finish(CombinedResult(result: .success(changed), lost: 0))
        #expect(rest.map { ObjectIdentifier($0) } == [0, 3].map { ObjectIdentifier(changes[$0]) })
        #expect(await Self.describe(changes[1]) == "made")
        #expect(await Self.describe(changes[2]) == "damaged(layout)")
    }

    @Test("A change yields to the affinity node only after losing to other coordinators")
    func yields() async {
        let (stays, yields) = (Self.change(mayYield: true), Self.change(mayYield: true))
        _ = Batch(Self.key, [stays]).finish(Self.end(.contended))
        _ = Batch(Self.key, [yields]).finish(Self.end(.contended, lost: 3))
        #expect(await Self.describe(stays) == "contended")
        #expect(await Self.describe(yields) == "Yielded")
    }
}
