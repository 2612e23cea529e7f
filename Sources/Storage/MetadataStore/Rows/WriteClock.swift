import Runtime
import StoreModel
import Synchronization
import Wire

/// Records in the directory when its registers were last written, so that a salvage can say which writes it may lack.
///
/// Ballots do not tell that: one wrong clock leaves those of all nodes ahead of their clocks.
final class WriteClock: Sendable {
    private let time: any TimeSource
    /// The second of the clock that was recorded last.
    private let recorded = Atomic<UInt64>(0)

    init(_ time: any TimeSource) { self.time = time }

    /// Adds the time to the first batch of each second.
    func stamp(_ batch: inout RowBatch) {
        let now = HybridTime(microseconds: self.time.wallMicroseconds)
        guard self.recorded.exchange(now.seconds, ordering: .relaxed) != now.seconds else { return }
        batch.put(.node, NodeRow.lastWrite, now.sealed(under: NodeRow.lastWrite))
    }
}
