package import StoreModel
import Synchronization

/// The chunks that one upload of a body has written, or is writing.
package final class ChunkWrites: Sendable {
    private let names = Mutex<[ChunkName]>([])
    private let stragglers = Stragglers()
    private let proposed = Mutex(false)

    package init() {}

    /// Whether an accept of a row that names the chunks may have been sent.
    package var areProposed: Bool { self.proposed.withLock { $0 } }

    /// Records that an accept of a row that names the chunks is about to be sent.
    package func markProposed() { self.proposed.withLock { $0 = true } }

    func begin(_ name: ChunkName) {
        self.names.withLock { $0.append(name) }
        self.stragglers.enter()
    }

    func end() { self.stragglers.leave() }

    /// Waits until all writes have ended, and returns the names of all chunks.
    ///
    /// - Precondition: no further write begins; called once.
    package func finished() async -> [ChunkName] {
        await self.stragglers.wait()
        return self.names.withLock { $0 }
    }
}
