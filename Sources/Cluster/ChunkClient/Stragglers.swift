import Runtime

/// Counts requests that continue after their operation has returned.
final class Stragglers: Sendable {
    private let finished = AsyncPromise<Void>()
    private let requests: WaitGroup

    init() {
        let finished = self.finished
        self.requests = WaitGroup { finished.fulfil(()) }
    }

    func enter() { self.requests.enter() }
    func leave() { self.requests.leave() }

    /// Returns once each ``enter()`` has been followed by a ``leave()``.
    ///
    /// - Precondition: no further ``enter()``; called once.
    func wait() async {
        self.requests.leave()
        await self.finished.value
    }
}
