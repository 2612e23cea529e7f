import NIOCore
package import Runtime
import StoreModel
import Synchronization
import Wire

/// Request batching: concurrent requests of bulk work to one node travel in one message.
///
/// The node executes them at the same time, so that they share syncs. Each request keeps its meaning and its reply, so
/// any operation on many keys can use it unchanged:
///
///     await RequestBatcher.batching { /* one task for each key */ }
///
/// As in Nagle's algorithm, requests wait only while an earlier batch is in flight, and only until they fill one. So a
/// request takes at most two timeouts.
///
/// Source: docs/protocol/messages.md, "Batches".
package final class RequestBatcher: Sendable {
    /// Maximum number of requests in one batch.
    package static let requestsMax = 128
    /// Longest request in a batch, in bytes: a batch has 4 MiB at most.
    static let requestBytesMax = 32 << 10
    /// Bytes of replies in one message; further ones are requested again.
    package static let replyBytesMax = 6 << 20

    @TaskLocal private static var isBatching = false

    /// The key of a batch queue.
    ///
    /// Each kind of request has its own queue, so that a read never waits behind a disk sync, and a metadata write
    /// never behind a chunk request.
    private struct Lane: Hashable {
        let node: NodeID
        let kind: UInt8
        let isWithoutValue: Bool
    }

    private struct Call {
        let message: PeerMessage
        let timeout: Duration
        let completion: @Sendable (CallResult) -> Void
    }

    private let network: LoopbackNetwork
    private let background: any Background
    /// Waiting calls of the lanes that have a task, fewer than ``requestsMax`` each.
    private let lanes = Mutex<[Lane: [Call]]>([:])

    package init(network: LoopbackNetwork, background: any Background) {
        self.network = network
        self.background = background
    }

    /// Runs `work` with batching for its requests, and for those of the tasks that it starts.
    package static func batching<Value>(_ work: () async -> Value) async -> Value {
        await Self.$isBatching.withValue(true) { await work() }
    }

    func accepts(_ message: PeerMessage) -> Bool {
        Self.isBatching && message.fitsBatch
    }

    func call(
        _ node: NodeID,
        _ message: PeerMessage,
        within timeout: Duration
    ) async throws(NetworkError) -> PeerMessage {
        let result = AsyncPromise<CallResult>()
        self.send(message, to: node, within: timeout) { result.fulfil($0) }
        return try await result.value.get()
    }

    func send(
        _ message: PeerMessage,
        to node: NodeID,
        within timeout: Duration,
        completion: @escaping @Sendable (CallResult) -> Void
    ) {
        let lane = Lane(node: node, kind: message.kind, isWithoutValue: PeerRequest.isRegisterWithoutValue(message))
        let (isIdle, full): (Bool, [Call]?) = self.lanes.withLock { lanes in
            let isIdle = lanes[lane] == nil
            lanes[lane, default: []].append(Call(message: message, timeout: timeout, completion: completion))
            let isFull = lanes[lane]?.count == Self.requestsMax
            return (isIdle, isFull ? lanes.updateValue([], forKey: lane) : nil)
        }
        if let full { self.background.run { await self.execute(full, on: node) } }
        if isIdle { self.background.run { await self.drain(lane) } }
    }

    private func drain(_ lane: Lane) async {
        func next() -> [Call]? {
            self.lanes.withLock { lanes in
                if lanes[lane]?.isEmpty == false { return lanes.updateValue([], forKey: lane) }
                lanes[lane] = nil
                return nil
            }
        }
        while let calls = next() { await self.execute(calls, on: lane.node) }
    }

    private func execute(_ calls: [Call], on node: NodeID) async {
        let first = calls[0]
        let message =
            calls.count == 1
            ? first.message : PeerRequest.batch(calls.map(\.message)).message(epoch: first.message.epoch)
        let answer: PeerMessage
        do throws(NetworkError) {
            answer = try await self.network.call(node, message, within: first.timeout)
        } catch {
            for call in calls { call.completion(.failure(error)) }
            return
        }
        guard calls.count > 1, case .batch(let replies)? = try? PeerReply(answer), replies.count == calls.count else {
            // The refusal of a batch is the reply to each of its requests.
            for call in calls { call.completion(.success(answer)) }
            return
        }
        for (call, reply) in zip(calls, replies) {
            if let reply {
                call.completion(.success(reply))
            } else {
                self.network.send(call.message, to: node, within: call.timeout, completion: call.completion)
            }
        }
    }
}

/// Messages in a batch.
///
///     kind u8 | epoch u64 | head: u32 length, bytes
extension PeerMessage {
    var fitsBatch: Bool {
        (self.kind == MessageKind.register.rawValue || self.kind == MessageKind.dropManifest.rawValue)
            && self.head.readableBytes <= RequestBatcher.requestBytesMax
    }

    init(inBatch reader: inout ByteReader) throws(RecordError) {
        let kind = try reader.read(UInt8.self)
        let epoch = try reader.read(UInt64.self)
        let head = try reader.readBytes(limit: Self.headBytesMax)
        self.init(kind: kind, epoch: epoch, head: ByteBuffer(bytes: head))
    }

    func encodeInBatch(into writer: inout ByteWriter) {
        assert(self.body.readableBytes == 0, "A message in a batch has no blocks.")
        writer.write(self.kind)
        writer.write(self.epoch)
        writer.writeBytes(self.head.readableBytesView)
    }
}
