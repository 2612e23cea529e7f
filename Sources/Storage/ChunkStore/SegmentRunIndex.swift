import Runtime
import StoreModel

/// Index of the chunks in some segment runs, and of the parity of their stripes (rule E2).
struct SegmentRunIndex: Sendable {
    private struct Part: Hashable {
        let manifest: ManifestID
        let part: UInt16
        let attempt: UInt32
    }

    /// Ranges of chunk numbers by part.
    private let indices: [Part: [ClosedRange<UInt32>]]

    init(_ runs: [SegmentRun], _ settings: ChunkStoreSettings) {
        var indices: [Part: [ClosedRange<UInt32>]] = [:]
        for run in runs {
            let part = Part(manifest: run.manifest, part: run.part, attempt: run.attempt)
            let last = run.chunk(run.count - 1).index
            indices[part, default: []].append(run.first...last)
            #if INJECTED_BUGS
            if settings.injectedBugs.contains(.parityNotKept) { continue }
            #endif
            guard let start = run.chunk(0).coded?.stripe, let end = run.chunk(run.count - 1).coded?.stripe else {
                continue
            }
            let lower = start.chunk(at: start.code.data)
            let upper = max(lower.index, end.chunk(at: end.code.width - 1).index)
            indices[
                Part(manifest: run.manifest, part: lower.part, attempt: run.attempt),
                default: []
            ].append(lower.index...upper)
        }
        self.indices = indices
    }

    func contains(_ chunk: ChunkName) -> Bool {
        let part = Part(manifest: chunk.manifest, part: chunk.part, attempt: chunk.attempt)
        return self.indices[part]?.contains { $0.contains(chunk.index) } ?? false
    }
}
