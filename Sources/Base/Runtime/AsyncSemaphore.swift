/// Counting semaphore: limits how many tasks do something at once; the others wait in order.
package struct AsyncSemaphore: Sendable {
    /// Each byte of the limiter stands for one permit.
    private let permits: MemoryLimiter

    /// - Precondition: there is at least one permit.
    package init(permits: Int) { self.permits = MemoryLimiter(bytes: permits) }

    /// Waits for a permit and takes it; followed by one ``release()``.
    package func acquire() async { await self.permits.take(1) }

    package func release() { self.permits.release(1) }
}
