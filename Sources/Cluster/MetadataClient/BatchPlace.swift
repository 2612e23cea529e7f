import Runtime
import Synchronization

/// The place of one item in the batches of a node; giving it up twice releases it once.
final class BatchPlace: Sendable {
    /// Nil outside of ``MetadataClient/inBatches(_:_:)``.
    @TaskLocal static var current: BatchPlace?

    private let places: AsyncSemaphore
    private let isHeld = Atomic(false)

    init(among places: AsyncSemaphore) { self.places = places }

    func take() async {
        await self.places.acquire()
        let wasHeld = self.isHeld.exchange(true, ordering: .relaxed)
        precondition(!wasHeld, "An item has one place.")
    }

    func giveUp() {
        if self.isHeld.exchange(false, ordering: .relaxed) { self.places.release() }
    }
}
