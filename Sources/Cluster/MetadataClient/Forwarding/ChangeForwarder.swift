import Content
import ObjectStore
import PeerProtocol
import Placement
import Register
import Runtime
import StoreModel

/// Forwards changes of contended registers to their *affinity node*: the first replica that is not away, the same one
/// for all coordinators.
///
/// It executes them in its own queue, so that coordinators do not preempt each other. Elsewhere forwarding would cost a
/// hop and gain nothing. Each node can always propose a change instead. Source: docs/protocol/registers.md, "Forwarded
/// changes".
package struct ChangeForwarder: Sendable {
    /// A node that has not replied for longer gets a query before a change: the outcome of a change sent to a paused
    /// node would be unknown until the timeout.
    private static let recentReply = Duration.milliseconds(25)

    /// Timeout of that query, if the node does not reply to anything else either.
    private static let queryTimeout = Duration.milliseconds(250)

    /// Hedge delays that a node may take to reply: a change waits in its queue and takes rounds.
    private static let hedgeDelays = 3

    /// The receiver's share of the time left for a change: the rest is for the reply, so that its refusal arrives
    /// before the sender's timeout.
    private static func receiverShare(of left: Duration) -> Duration { left * 3 / 4 }

    let caller: PeerCaller
    let layouts: LayoutHolder
    let health: NodeHealth
    let environment: Environment
    let settings: MetadataSettings
    let instruments: MetadataInstruments
    /// This node's incarnation.
    let incarnation: UInt32
    package let incarnations = IncarnationCache()

    /// The node that executes the changes of a contended register; nil if it is this one.
    func affinityNode(of key: RegisterKey) -> NodeID? {
        guard case .object = key else { return nil }
        let replicas = self.layouts.layout?.replicaSet(of: key.partition) ?? []
        let node = replicas.first {
            $0 == self.caller.own || !self.health.isAway($0, silentFor: self.health.hedgeDelay)
        }
        return node == self.caller.own ? nil : node
    }

    /// Has the affinity node execute a change, within the deadline of the terms.
    ///
    /// - Returns: nil if that node certainly has not executed the change and never will: the caller proposes it.
    /// - Throws: `RegisterError`. After `unknownOutcome` the change must not be proposed again: it may have an effect.
    func forward<Change: ForwardableChange>(
        _ key: RegisterKey,
        change: Change,
        as kind: ChangeRequest.Kind,
        terms: WriteTerms,
        context: WriteContext
    ) async throws(RegisterError) -> Change.Outcome? {
        let bytes = change.encoded
        guard let node = self.affinityNode(of: key), bytes.count <= ChangeRequest.changeBytesMax else { return nil }
        let deadline = self.environment.time.now.advanced(by: terms.deadline ?? self.settings.changeDeadline)
        guard let receiver = await self.incarnation(of: node, key) else { return nil }
        let left = self.environment.time.now.duration(to: deadline)
        guard left > .zero else { throw .contended }
        var request = ChangeRequest(
            sender: self.incarnation,
            key: key,
            generation: terms.generation,
            deadline: self.environment.time.wallMicroseconds + Self.receiverShare(of: left).wholeMicroseconds,
            kind: kind,
            change: bytes
        )
        request.receiver = receiver
        request.closed = context.closed
        request.charged = context.charged == context.closed ? nil : context.charged
        request.recordsGeneration = context.recordsGeneration
        request.marksImportState = context.importStates == .marked
        request.feed = context.feed?.encoded
        request.number = self.incarnations.nextNumber()
        request.ceiling = terms.reference?.ceiling
        // This follows the request's deadline, which ends the change soon after its client was last seen waiting.
        guard terms.isAbandoned?() != true else { return nil }
        let sent = self.environment.time.now
        switch try await self.send(request, to: node, within: left) {
        case .done(let outcome)?:
            self.instruments.forwarded(key, to: node, result: .done)
            do throws(RecordError) { return try Change.Outcome(decoding: outcome) } catch {
                // The node has executed the change, with an outcome that this one cannot read.
                throw .unknownOutcome
            }
        case .refused?, nil:
            self.instruments.forwarded(key, to: node, result: .refused)
            // The client may have given up while the receiver was suspended, without this node seeing it.
            guard self.environment.time.now.elapsed(since: sent) < Suspension.durationMin else { throw .contended }
            return nil
        case .failed(let error)?:
            self.instruments.forwarded(key, to: node, result: .failed)
            throw error
        case .begun?:
            self.instruments.forwarded(key, to: node, result: .unknown)
            throw .unknownOutcome
        }
    }

    /// Sends a change that the receiver may execute.
    ///
    /// - Returns: nil if it was not sent, and so has no effect.
    private func send(
        _ request: ChangeRequest,
        to node: NodeID,
        within timeout: Duration
    ) async throws(RegisterError) -> ChangeReply? {
        self.watch(node)
        do throws(PeerCallError) {
            let reply = try await self.caller.change(request, on: node, within: timeout)
            // The node has restarted between two copies of the message: it may have executed the other one.
            if case .refused(let incarnation) = reply, incarnation != request.receiver {
                throw .failure(PeerFailure(.unconfirmed, "restarted"))
            }
            self.incarnations.insert(request.receiver, of: node, at: self.environment.time.now)
            self.health.heard(node)
            return reply
        } catch {
            self.avoid(node)
            switch error {
            case .network(.unreachable), .network(.overloaded): return nil
            default:
                self.instruments.failed(request.key, on: node, error)
                self.instruments.forwarded(request.key, to: node, result: .unknown)
                throw .unknownOutcome
            }
        }
    }

    /// Suspects a node that does not reply to anything for long after a change was sent to it.
    ///
    /// The outcomes of the changes that it has are unknown until their timeouts; it gets no more.
    private func watch(_ node: NodeID) {
        let now = self.environment.time.now
        self.environment.background.run {
            await self.environment.time.sleep(for: self.health.hedgeDelay * Self.hedgeDelays)
            guard self.incarnations.isSilent(node, since: now),
                !self.health.isHeard(node, within: self.health.hedgeDelay)
            else { return }
            self.avoid(node)
        }
    }

    private func avoid(_ node: NodeID) {
        self.incarnations.remove(node)
        self.health.suspect(node)
    }

    /// The present incarnation of a node; nil if it does not reply.
    ///
    /// Unless the node has just replied, this sends it a query: a change for no incarnation, which every node refuses
    /// with its own.
    private func incarnation(of node: NodeID, _ key: RegisterKey) async -> UInt32? {
        if self.health.isHeard(node, within: Self.recentReply),
            let known = self.incarnations.incarnation(of: node, at: self.environment.time.now)
        {
            return known
        }
        let query = ChangeRequest(
            sender: self.incarnation,
            key: key,
            generation: 0,
            deadline: 0,
            kind: .put,
            change: []
        )
        var reply = await self.reply(to: query, from: node, within: Self.queryTimeout)
        if reply == nil, self.health.isHeard(node, within: Self.queryTimeout) {
            // The node is slow, and would be as slow for a proposal of this one.
            let timeout = self.health.hedgeDelay * Self.hedgeDelays
            reply = await self.reply(to: query, from: node, within: timeout)
        }
        guard case .refused(let incarnation)? = reply else {
            self.avoid(node)
            return nil
        }
        self.incarnations.insert(incarnation, of: node, at: self.environment.time.now)
        return incarnation
    }

    private func reply(to query: ChangeRequest, from node: NodeID, within timeout: Duration) async -> ChangeReply? {
        do throws(PeerCallError) {
            let timeout = min(timeout, self.settings.registerTimeout)
            return try await self.caller.change(query, on: node, within: timeout)
        } catch {
            self.instruments.failed(query.key, on: node, error)
            return nil
        }
    }
}
