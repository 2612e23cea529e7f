import Register
import Runtime
import StoreModel
import Synchronization

/// A change that waits for a proposal, and the promise of its result.
final class QueuedChange: Sendable {
    typealias Result = Swift.Result<Changed<any Sendable>, any Error>

    let change: any RegisterChange
    let generation: UInt64
    let reference: ReferenceGuard?
    let beforeAccept: (@Sendable () async throws -> Void)?
    let isAbandoned: (@Sendable () -> Bool)?
    /// A ballot prepared ahead by the same operation.
    let promised: SharedBallot?
    /// The time after which no new proposal includes the change.
    let deadline: MonotonicInstant
    let mayYield: Bool
    /// The S3 request that the change belongs to.
    let context = RequestContext.current
    let result = AsyncPromise<Result>()

    init(_ change: any RegisterChange, _ terms: WriteTerms, deadline: MonotonicInstant) {
        self.change = change
        self.generation = terms.generation
        self.reference = terms.reference
        self.beforeAccept = terms.beforeAccept
        self.isAbandoned = terms.isAbandoned
        self.promised = terms.promised
        self.mayYield = terms.mayYield
        self.deadline = deadline
    }

    func fail(_ error: any Error) { self.result.fulfil(.failure(error)) }
}

/// Changes that wait on this coordinator, by register, in order of arrival.
///
/// One proposal is in flight for each register: several would only preempt each other. Changes that arrive meanwhile go
/// into the next one (group commit). Ballots alone order the changes of other coordinators.
final class ChangeQueue: Sendable {
    /// Maximum number of waiting changes per register; further ones are refused.
    private static let waitingMax = 1_000

    enum Place {
        /// No proposal is in flight: the caller has to drain the queue.
        case first
        case waiting
        case refused
    }

    /// Registers with a proposal in flight, each with the changes for the next ones.
    private let waiting = Mutex<[RegisterKey: [QueuedChange]]>([:])

    func isBusy(_ key: RegisterKey) -> Bool { self.waiting.withLock { $0[key] != nil } }

    func append(_ change: QueuedChange, of key: RegisterKey) -> Place {
        self.waiting.withLock { waiting in
            guard let others = waiting[key] else {
                waiting[key] = [change]
                return .first
            }
            guard others.count < Self.waitingMax else { return .refused }
            waiting[key, default: []].append(change)
            return .waiting
        }
    }

    /// Dequeues the changes for the next proposal: the first one, and those directly behind it with the same generation
    /// and `mayYield`, up to ``CombinedChange/countMax``.
    ///
    /// - Returns: nil if there are none; from then on the register is not busy.
    func next(_ key: RegisterKey) -> [QueuedChange]? {
        self.waiting.withLock { waiting in
            guard let all = waiting[key], let first = all.first else {
                waiting[key] = nil
                return nil
            }
            let batch = all.prefix(CombinedChange.countMax).prefix {
                $0.generation == first.generation && $0.mayYield == first.mayYield
            }
            waiting[key] = Array(all.dropFirst(batch.count))
            return Array(batch)
        }
    }

    /// Puts changes that were not part of a proposal back, before all others.
    func putBack(_ changes: [QueuedChange], of key: RegisterKey) {
        self.waiting.withLock { $0[key, default: []].insert(contentsOf: changes, at: 0) }
    }
}
