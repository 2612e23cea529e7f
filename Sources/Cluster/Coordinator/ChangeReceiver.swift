import Content
import Maintenance
import Manifests
import MetadataClient
import ObjectStore
package import PeerProtocol
package import Placement
import Register
import Runtime
package import StoreModel
import Synchronization

/// Executes changes that other coordinators forward to this one: the affinity node of a contended key.
///
/// Each is executed at most once, even if the network duplicates or delays requests, and never forwarded again. Source:
/// docs/protocol/registers.md, "Forwarded changes".
package final class ChangeReceiver: ChangeHandler {
    /// Forwarded changes in flight; one more is refused.
    private static let inFlightMax = 256

    private struct State {
        var deduplicators: [NodeID: RequestDeduplicator] = [:]
        var inFlight = 0
    }

    private let metadata: MetadataClient
    private let manifests: ManifestStore
    private let repair: ChunkRepair
    private let state = Mutex(State())
    private var incarnation: UInt32 { self.metadata.ballots.incarnation }

    init(metadata: MetadataClient, manifests: ManifestStore, repair: ChunkRepair) {
        self.metadata = metadata
        self.manifests = manifests
        self.repair = repair
    }

    package func noticed(_ start: NodeIncarnation, of node: NodeID) {
        self.metadata.forwarder.incarnations.observe(start.incarnation, of: node)
        self.repair.observe(incarnation: start.incarnation, of: node)
    }

    package func foundDamaged(_ chunk: ChunkName) { self.repair.foundDamaged(chunk) }

    package func answer(_ request: RedundancyRequest) -> RedundancyReport {
        self.repair.redundancy.answer(request)
    }

    package func answer(_ request: ChangeRequest, from node: NodeID) async -> ChangeReply {
        // Requests of other nodes than members are not recorded: their number has no bound. The sender may become a
        // member before a duplicate arrives, so this is no certain refusal.
        guard self.metadata.layouts.layout?.index(of: node) != nil else { return .begun }
        guard request.receiver == self.incarnation else {
            return .refused(incarnation: self.incarnation)
        }
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.forwardWithoutDeduplication) {
            return await self.execute(request)
        }
        #endif
        switch self.begin(request, from: node) {
        case .expired: return .begun
        case .duplicate(let promise): return await promise.value
        case .new(let promise):
            let reply = await self.execute(request)
            promise.fulfil(reply)
            self.state.withLock { state in
                guard state.deduplicators[node]?.incarnation == request.sender else { return }
                state.deduplicators[node]?.finish(request.number)
            }
            return reply
        }
    }

    private func begin(_ request: ChangeRequest, from node: NodeID) -> RequestDeduplicator.Admission {
        self.state.withLock { state in
            let known = state.deduplicators[node]
            var deduplicator = known ?? RequestDeduplicator(incarnation: request.sender)
            if deduplicator.incarnation < request.sender {
                deduplicator = RequestDeduplicator(incarnation: request.sender)
            }
            guard deduplicator.incarnation == request.sender else { return .expired }
            let admission = deduplicator.begin(request.number)
            state.deduplicators[node] = deduplicator
            return admission
        }
    }

    private func execute(_ request: ChangeRequest) async -> ChangeReply {
        let now = self.metadata.environment.time.wallMicroseconds
        let isAccepted = self.state.withLock { state in
            guard state.inFlight < Self.inFlightMax, now < request.deadline else { return false }
            state.inFlight += 1
            return true
        }
        guard isAccepted else { return .refused(incarnation: self.incarnation) }
        defer { self.state.withLock { $0.inFlight -= 1 } }
        self.metadata.instruments.receivedChange()
        let left = Duration.microseconds(Int64(clamping: request.deadline - now))
        var terms = WriteTerms(generation: request.generation)
        terms.deadline = min(left, self.metadata.settings.changeDeadline)
        terms.isAbandoned = self.isAbandoned(request)
        do {
            switch request.kind {
            case .put:
                let change = try PutChange(decoding: request.change)
                terms.reference = try self.reference(for: change.version, of: request)
                return .done(try await self.execute(change, request: request, terms: terms))
            case .delete:
                let change = try DeleteChange(decoding: request.change)
                return .done(try await self.execute(change, request: request, terms: terms))
            }
        } catch let error as RegisterError {
            return .failed(error)
        } catch {
            return .refused(incarnation: self.incarnation)
        }
    }

    /// Whether a request has expired, or may have waited through a suspension of this node.
    ///
    /// The second does not depend on the clocks of two nodes.
    private func isAbandoned(_ request: ChangeRequest) -> @Sendable () -> Bool {
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.lateForwardedChange) { return { false } }
        #endif
        let (time, deadline) = (self.metadata.environment.time, request.deadline)
        let earliestSend = time.now.advanced(by: .zero - self.metadata.settings.changeDeadline)
        return { time.wallMicroseconds >= deadline || time.wasSuspended(since: earliestSend) }
    }

    /// The sender's reference for a version; this node raises its ceiling to cover its own ballots.
    ///
    /// If the sender raised it, other changes would win the register meanwhile.
    private func reference(for version: Version, of request: ChangeRequest) throws -> ReferenceGuard? {
        guard let ceiling = request.ceiling else { return nil }
        guard let reference = ManifestReference(of: version, at: request.key, ceiling: ceiling) else {
            throw RecordError.invalid("ceiling")
        }
        return self.manifests.referenceGuard(reference)
    }

    private func execute<Change: ForwardableChange>(
        _ change: Change,
        request: ChangeRequest,
        terms: WriteTerms
    ) async throws -> [UInt8] {
        // Only changes of objects are forwarded.
        guard case .object = request.key else { throw RecordError.invalid("register") }
        var context = WriteContext(generation: request.generation, closed: request.closed)
        context.charged = request.charged ?? request.closed
        context.recordsGeneration = request.recordsGeneration
        if request.marksImportState { context.importStates = .marked }
        context.feed = try request.feed.map(FeedContext.init(decoding:))
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.forwardedChangeHasNoEvent) { context.feed = nil }
        #endif
        let mutation = ObjectMutation(change, context: context)
        return try await self.metadata.writer.change(request.key, mutation, terms).outcome.encoded
    }
}
