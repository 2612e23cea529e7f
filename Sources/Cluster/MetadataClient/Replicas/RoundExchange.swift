import PeerProtocol
import Register
import Runtime
import StoreModel
import Synchronization

/// Executes one ``ReplicaRound``: sends its requests, and delivers replies and timers to the one task that waits for
/// them.
///
/// Usually it starts no task: the local replica answers reads and prepares without blocking, and the replies of others
/// arrive by completion handlers. A task serves only a request that waits for the local disk, has failed, or needs a
/// further message. Requests continue after the round has ended.
final class RoundExchange: Sendable {
    private typealias Event = ReplicaRound.Event

    private struct Inbox {
        /// At most one for each replica and each timer.
        var events: [Event] = []
        var waiter: Wakeup<Event?>?
        /// The round has ended, or its task was cancelled: further events are dropped.
        var isClosed = false
    }

    private let client: ReplicaClient
    private let group: ReplicaGroup
    private let request: ReplicaRequest
    /// The request, encoded once for all other nodes.
    private let message: PeerMessage
    private let context = RequestContext.current
    private let inbox = Mutex(Inbox())

    init(_ request: RegisterRequest, about key: RegisterKey, of group: ReplicaGroup, client: ReplicaClient) {
        let request =
            if case .read = request { client.read(key, of: group) } else {
                client.request(request, about: key, under: group.epoch)
            }
        self.client = client
        self.group = group
        self.request = request
        self.message = PeerRequest.register(key, request.first).message(epoch: group.epoch)
    }

    /// Runs the round, once; see ``RegisterReplicas/gather(_:about:of:_:enough:)``.
    func run(
        _ options: RoundOptions,
        enough: ([(replica: Int, reply: RegisterReply)]) -> Bool
    ) async -> [(replica: Int, reply: RegisterReply)] {
        defer { self.close() }
        let time = self.client.environment.time
        let group = self.group
        var round = ReplicaRound(group, stragglerTimeout: options.stragglerTimeout, at: time.now)
        let (order, first) =
            options.quorumFirst ? self.client.selector.order(of: group) : (Array(group.members.indices), group.count)
        var actions = round.begin(order, first: first)
        while true {
            var event: Event?
            for action in actions {
                if let ownReply = self.perform(action) { event = ownReply }
            }
            if event == nil { event = await self.nextEvent() }
            // There is no event if the caller's task was cancelled.
            guard let event, let next = round.receive(event, at: time.now, enough: enough) else { return round.replies }
            actions = next
        }
    }

    /// - Returns: the local replica's reply, if it has answered without blocking.
    private func perform(_ action: ReplicaRound.Action) -> Event? {
        switch action {
        case .request(let replica):
            guard self.client.environment.onFailpoint != nil,
                let failpoint = self.request.whole.failpointToOne(about: self.request.key)
            else { return self.send(to: replica) }
            self.client.environment.background.run {
                await self.client.environment.failpoint(failpoint)
                if let ownReply = self.send(to: replica) { self.deliver(ownReply) }
            }
        case .startHedgeTimer: self.startHedgeTimer(period: 1)
        case .startStragglerTimer(let timeout):
            self.client.environment.background.run {
                await self.client.environment.time.sleep(for: timeout)
                self.deliver(.stragglerTimeoutElapsed)
            }
        case .markSlow(let replica): self.client.selector.markSlow(self.group.members[replica])
        }
        return nil
    }

    /// Hedges after the first period of the timer that ends two round trips after the requests.
    private func startHedgeTimer(period: Int) {
        self.client.hedgeTimer.start(for: nil) {
            guard !self.inbox.withLock({ $0.isClosed }) else { return }
            let roundTrip = self.client.selector.roundTrip(toQuorumOf: self.group)
            if self.client.settings.readHedgeDelay * period < roundTrip * 2 {
                self.startHedgeTimer(period: period + 1)
            } else {
                self.deliver(.hedgeDelayElapsed)
            }
        }
    }

    // MARK: Requests

    private func send(to replica: Int) -> Event? {
        let node = self.group.members[replica]
        if node != self.client.own {
            let timeout = self.client.settings.registerTimeout
            self.client.caller.send(self.message, to: node, within: timeout) {
                self.received($0, from: replica)
            }
        } else if let reply = self.client.tryOwnReply(to: self.request) {
            return .reply(replica, reply)
        } else {
            self.finishInTask(replica, after: nil)
        }
        return nil
    }

    private func received(_ result: CallResult, from replica: Int) {
        let node = self.group.members[replica]
        if let reply = self.client.tryReply(in: result, to: self.request, from: node) {
            return self.deliver(.reply(replica, reply))
        }
        // A completion handler has no task whose context the new one could inherit.
        RequestContext.$current.withValue(self.context) {
            self.finishInTask(replica, after: result)
        }
    }

    private func finishInTask(_ replica: Int, after first: CallResult?) {
        self.client.environment.background.run {
            let node = self.group.members[replica]
            let reply = await self.client.reply(to: self.request, from: node, after: first)
            self.deliver(.reply(replica, reply))
        }
    }

    // MARK: Events

    private func deliver(_ event: Event) {
        let waiter: Wakeup<Event?>? = self.inbox.withLock { inbox in
            if inbox.waiter == nil, !inbox.isClosed { inbox.events.append(event) }
            return inbox.waiter.take()
        }
        waiter?.resume(returning: event)
    }

    /// Waits for the next event; nil if the task is cancelled.
    private func nextEvent() async -> Event? {
        await withTaskCancellationHandler {
            await suspended { (wakeup: Wakeup<Event?>) in
                let (mustWait, event): (Bool, Event?) = self.inbox.withLock { inbox in
                    if !inbox.events.isEmpty { return (false, inbox.events.removeFirst()) }
                    if !inbox.isClosed { inbox.waiter = wakeup }
                    return (!inbox.isClosed, nil)
                }
                if !mustWait { wakeup.resume(returning: event) }
            }
        } onCancel: {
            self.close()
        }
    }

    private func close() {
        let waiter: Wakeup<Event?>? = self.inbox.withLock { inbox in
            inbox.isClosed = true
            return inbox.waiter.take()
        }
        waiter?.resume(returning: nil)
    }
}
