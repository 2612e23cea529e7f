import Runtime
package import StoreModel
import Synchronization
import Wire

#if INJECTED_BUGS
import Register
#endif

extension MetadataStore {
    package var marks: ProgressMarks { ProgressMarks(store: self) }
}

/// The incarnations and high-water marks by which a rolled-back directory is detected.
///
/// Source: docs/protocol/registers.md, "Incarnations" and "Rollback detection".
package struct ProgressMarks: Sendable {
    fileprivate let store: MetadataStore

    // MARK: This node

    /// The incarnation of this directory before the present one; nil for the first.
    package var previousStart: NodeIncarnation? {
        self.store.stored.withLock { $0.history.previous }
    }

    /// What this incarnation has synced so far.
    ///
    /// The marks of other nodes do not raise it, so an idle cluster has nothing to report.
    package var progress: NodeProgress {
        NodeProgress(self.store.start, sequence: self.store.stored.withLock { $0.syncedSequence })
    }

    /// Whether the directory's history has a mark of an earlier incarnation.
    ///
    /// If not, the directory was restored to an earlier state, and promises were lost.
    package func hasHistory(of seen: NodeProgress) -> Bool {
        #if INJECTED_BUGS
        if self.store.injects(.incarnationByNumber) {
            return seen.start.incarnation < self.store.start.incarnation
        }
        if self.store.injects(.progressNotCompared) {
            return self.store.stored.withLock { $0.history.contains(seen.start) }
        }
        #endif
        return self.store.stored.withLock { $0.history.contains(seen) }
    }

    // MARK: Other nodes

    /// The newest mark of another node; nil if it has never announced itself.
    package func progress(of node: NodeID) -> NodeProgress? {
        self.store.stored.withLock { $0.starts[node] }
    }

    /// Records the incarnation of another node, durably, if it follows the newest one seen.
    ///
    /// - Parameters:
    ///   - start: The announced incarnation.
    ///   - previous: An earlier incarnation in the node's history.
    ///   - node: The other node.
    /// - Returns: nil if it is recorded; otherwise the newest incarnation seen, which is not `previous`. The node then
    ///   checks whether its history has it.
    /// - Throws: ``MetadataError`` if it could not be made durable.
    package func observe(
        _ start: NodeIncarnation,
        after previous: NodeIncarnation?,
        of node: NodeID
    ) async throws(MetadataError) -> NodeIncarnation? {
        try await self.store.startsLock.run { () async throws(MetadataError) in
            let seen = self.progress(of: node)?.start
            guard start != seen else { return nil }
            guard seen == nil || seen == previous else { return seen }
            try await self.write(NodeProgress(start), of: node)
            return nil
        }
    }

    /// Records the mark of another node, durably, unless a later one is known.
    package func remember(_ progress: NodeProgress, of node: NodeID) async throws(MetadataError) {
        try await self.store.startsLock.run { () async throws(MetadataError) in
            guard self.progress(of: node).map(progress.follows) ?? true else { return }
            try await self.write(progress, of: node)
        }
    }

    private func write(_ progress: NodeProgress, of node: NodeID) async throws(MetadataError) {
        guard !self.store.stored.withLock({ $0.isClosed }) else { throw .failed("closed") }
        var batch = RowBatch()
        let key = NodeRow.start(node)
        batch.put(.node, key, progress.sealed(under: key))
        try await onEngine { [batch] () async throws(EngineError) in
            try await self.store.engine.commit(batch, durable: true)
        }
        self.store.stored.withLock { $0.observe(progress, of: node) }
    }
}
