import PeerProtocol
import Runtime
import Synchronization

/// The chunks that a coordinator sends to its own node, whose calls have no timeout.
///
/// Problem: a write to an own disk that hangs keeps its share of the memory of all uploads. Idea: a straggler leaves
/// such a write behind after 3 s. Invariant: the own node gets no chunk while such a write has not ended, so these take
/// at most the memory of uploads once more.
///
/// Source: docs/protocol/disks.md, rule DISK-2.
final class OwnWrites: Sendable {
    typealias Reply = Result<ChunkReplicas.Stored, PeerCallError>

    private struct State {
        /// The numbers of the writes in flight, ascending.
        var running: [UInt64] = []
        var lastNumber: UInt64 = 0
        /// The writes in flight whose callers have left.
        var abandoned: Set<UInt64> = []
    }

    /// In hedge delays; this is longer than a write takes to leave a stalled disk for another one.
    private static let patienceDelays = 10

    private let environment: Environment
    private let hedgeTimer: HedgeTimer
    private let state = Mutex(State())

    init(hedgeTimer: HedgeTimer, environment: Environment) {
        self.hedgeTimer = hedgeTimer
        self.environment = environment
    }

    /// Executes a write; a caller that is cancelled returns at once, and the write goes on.
    func run(_ write: @escaping @Sendable () async -> Reply) async -> Reply {
        let number: UInt64? = self.state.withLock { state in
            guard state.abandoned.isEmpty else { return nil }
            state.lastNumber += 1
            state.running.append(state.lastNumber)
            return state.lastNumber
        }
        guard let number else {
            return .failure(.failure(PeerFailure(.overloaded, "the disk does not answer")))
        }
        let (replies, inbox) = AsyncStream.makeStream(of: Reply.self)
        self.environment.background.run {
            let reply = await write()
            self.state.withLock { state in
                state.running.removeAll { $0 == number }
                state.abandoned.remove(number)
            }
            inbox.yield(reply)
        }
        for await reply in replies { return reply }
        self.state.withLock { if $0.running.contains(number) { $0.abandoned.insert(number) } }
        return .failure(.network(.cancelled))
    }

    /// Cancels the task of a straggler unless the writes that have begun so far end in time.
    func watch(_ straggler: Task<Void, Never>) {
        // The task may not have begun its write yet.
        self.hedgeTimer.start(for: nil) {
            let last = self.state.withLock { $0.lastNumber }
            self.watch(straggler, upTo: last, delaysLeft: Self.patienceDelays - 1)
        }
    }

    private func watch(_ straggler: Task<Void, Never>, upTo last: UInt64, delaysLeft: Int) {
        guard self.state.withLock({ $0.running.first.map { $0 <= last } ?? false }) else { return }
        guard delaysLeft > 0 else { return straggler.cancel() }
        self.hedgeTimer.start(for: nil) {
            self.watch(straggler, upTo: last, delaysLeft: delaysLeft - 1)
        }
    }
}
