import PeerProtocol
import Runtime

/// Deduplicates the requests of one incarnation of one sender, by a sliding window over their numbers.
///
/// Each number is begun at most once, though the network may duplicate and delay messages. A refused request counts as
/// begun, so that no duplicate of it is executed later.
struct RequestDeduplicator {
    /// The width of the window; numbers further below the highest count as begun.
    static let size: UInt64 = 1_024
    /// Replies that are kept for duplicates.
    private static let repliesMax = 64

    enum Admission {
        /// Execute the request, fulfil the promise with the reply, and call ``finish(_:)``.
        case new(AsyncPromise<ChangeReply>)
        /// The request was begun; this is, or will be, its reply.
        case duplicate(AsyncPromise<ChangeReply>)
        /// The request may have been begun, and its reply is not kept any more.
        case expired
    }

    /// The sender's.
    let incarnation: UInt32
    private var highest: UInt64 = 0
    /// The numbers within the window that have been begun; nil if the reply is not kept any more.
    private var begun: [UInt64: AsyncPromise<ChangeReply>?] = [:]
    /// Numbers whose reply is kept, oldest first.
    private var finished: [UInt64] = []

    init(incarnation: UInt32) { self.incarnation = incarnation }

    mutating func begin(_ number: UInt64) -> Admission {
        if self.highest >= Self.size, number <= self.highest - Self.size { return .expired }
        if let known = self.begun[number] { return known.map { .duplicate($0) } ?? .expired }
        let promise = AsyncPromise<ChangeReply>()
        self.begun[number] = .some(promise)
        self.highest = max(self.highest, number)
        if self.begun.count > 2 * Int(Self.size), self.highest >= Self.size {
            let lowest = self.highest - Self.size
            self.begun = self.begun.filter { $0.key > lowest }
        }
        return .new(promise)
    }

    /// Records that a number has its reply.
    mutating func finish(_ number: UInt64) {
        self.finished.append(number)
        guard self.finished.count > Self.repliesMax else { return }
        let oldest = self.finished.removeFirst()
        if self.begun[oldest] != nil { self.begun.updateValue(nil, forKey: oldest) }
    }
}
