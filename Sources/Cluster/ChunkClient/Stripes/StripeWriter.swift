import NIOCore
import ObjectStore
import Placement
import Runtime
import StoreModel
import Wire

/// Stores the chunks of one coded run as they arrive, and the parity of each stripe at its end.
///
/// Each data chunk is added to the parity buffers and sent, so the coordinator does not keep it. One stripe is being
/// filled while at most one more waits for its acknowledgement.
/// Source: docs/protocol/erasure-coding.md, "Writing".
struct StripeWriter {
    /// The stripe that is being filled.
    private struct OpenStripe: Sendable {
        let write: StripeWrite
        let coder: StripeCoder
        /// The users of the parity buffers; the last one frees their memory.
        let users: WaitGroup
        /// The headers of the data chunks, each known once the chunk is in the parity.
        var headers: [AsyncPromise<ChunkHeader>] = []
    }

    private let replicas: ChunkReplicas
    private let chunkBytes: Int
    /// The user whose client sends the content; nil if the cluster has it already.
    private let sender: String?
    /// Creates the observer of each stripe, which finishes when no write of it is in flight.
    private let observer: (Stripe) -> ChunkObserver
    private var next: Stripe
    private var open: OpenStripe?
    /// The outcome of the last stripe that was filled.
    private var closed: AsyncPromise<ClusterError?>?

    /// Data chunks have at most `chunkBytes` of content; ``abandon()`` must follow in any case.
    init(
        from first: Stripe,
        chunkBytes: Int,
        sender: String? = nil,
        replicas: ChunkReplicas,
        observer: @escaping (Stripe) -> ChunkObserver
    ) {
        self.next = first
        self.chunkBytes = chunkBytes
        self.sender = sender
        self.replicas = replicas
        self.observer = observer
    }

    /// Waits for memory, then starts to encode and to send the next data chunk.
    ///
    /// - Parameters:
    ///   - bytes: the memory that the chunk takes.
    ///   - timeout: the longest wait for memory.
    ///   - encode: returns the chunk; it runs once, on a worker thread (rule E8).
    /// - Throws: `busy` if there is no memory in time; the error of an earlier stripe.
    mutating func add(
        bytes: Int,
        within timeout: Duration,
        _ encode: @escaping @Sendable () -> StoredChunk
    ) async throws(ClusterError) {
        let stripe: OpenStripe
        if let open { stripe = open } else { stripe = try await self.begin(within: timeout) }
        self.open = stripe
        try await self.replicas.reserveUploadMemory(bytes, within: timeout)
        let replicas = self.replicas
        let place = stripe.headers.count
        let header = AsyncPromise<ChunkHeader>()
        stripe.users.enter()
        replicas.environment.background.run {
            defer { stripe.users.leave() }
            let chunk = await replicas.environment.threads.run {
                let chunk = encode()
                stripe.coder.add(chunk.blocks, from: place)
                return chunk
            }
            stripe.write.add(chunk, at: place) { replicas.uploads.release(bytes) }
            header.fulfil(chunk.header)
        }
        self.open?.headers.append(header)
        if place + 1 == self.next.code.data { try await self.close() }
    }

    /// Returns once all stripes are acknowledged.
    mutating func finish() async throws(ClusterError) {
        try await self.close()
        if let error = await self.closed?.value { throw error }
    }

    /// Gives up the stripe that is being filled, if there is one.
    mutating func abandon() {
        guard let stripe = self.open.take() else { return }
        stripe.write.end(ClusterError(.cancelled))
        stripe.users.leave()
    }

    private mutating func begin(within timeout: Duration) async throws(ClusterError) -> OpenStripe {
        let stripe = self.next
        let chunkBytes = self.chunkBytes
        let layout = try self.replicas.layout(for: stripe)
        let memory = self.replicas.parityMemory
        let environment = self.replicas.environment
        let bytes = StripeCoder.parityBytes(of: stripe.code, chunkBytes: chunkBytes)
        guard let release = await memory.take(bytes, for: self.sender, within: timeout, environment) else {
            throw ClusterError(.busy, "store a stripe", facts: ["parity.bytes": "\(bytes)"])
        }
        let coder = await environment.threads.run {
            StripeCoder(encoding: stripe.code, chunkBytes: chunkBytes)
        }
        self.next = stripe.following
        return OpenStripe(
            write: StripeWrite(stripe, by: layout, replicas: self.replicas, observer: self.observer(stripe)),
            coder: coder,
            users: WaitGroup { release() }
        )
    }

    /// Starts to send the parity of the open stripe, and waits for the stripe before it.
    private mutating func close() async throws(ClusterError) {
        guard let stripe = self.open.take() else { return }
        let environment = self.replicas.environment
        let result = AsyncPromise<ClusterError?>()
        environment.background.run {
            await Self.addParity(of: stripe, environment)
            do throws(ClusterError) {
                try await stripe.write.wait(dataChunks: stripe.headers.count)
                result.fulfil(nil)
            } catch { result.fulfil(error) }
        }
        let previous = self.closed
        self.closed = result
        if let error = await previous?.value { throw error }
    }

    private static func addParity(of stripe: OpenStripe, _ environment: Environment) async {
        defer { stripe.users.leave() }
        var headers: [ChunkHeader] = []
        for header in stripe.headers { headers.append(await header.value) }
        let parity = await environment.threads.run { [headers] in stripe.coder.parity(of: headers) }
        for (place, chunk) in parity.sorted(by: { $0.key < $1.key }) {
            stripe.users.enter()
            stripe.write.add(chunk, at: place) { [users = stripe.users] in users.leave() }
        }
    }
}
