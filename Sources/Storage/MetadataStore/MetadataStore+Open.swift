package import Logging
import Register
package import Runtime
import StoreModel
import Wire

extension MetadataStore {
    /// The damage of a directory that was marked by ``retire()``.
    package static let retiredText = "restored to an earlier state: start with an empty directory"

    /// Opens the rows of a directory, or creates them, and starts a new incarnation, durably.
    ///
    /// Without a `logger` nothing is logged, and without a `time` the directory does not say when it was written.
    ///
    /// - Throws: ``MetadataError/damaged(_:)`` if the identity, the layout, a fence or a floor is damaged, or if there
    ///   are rows but no identity: such a directory has lost promises and must not be used.
    package static func open(
        engine: any KeyValueEngine,
        random: any RandomSource,
        time: (any TimeSource)? = nil,
        settings: RowSettings = RowSettings(),
        logger: Logger = Logger(label: "rows") { _ in SwiftLogNoOpLogHandler() }
    ) async throws(MetadataError) -> MetadataStore {
        // A directory of another format is refused before anything is written to it.
        let format = try await ClusterFormat(storedIn: engine, newest: settings.newestFormat)
        var identity = try await StateLoader.identity(in: engine) ?? Identity(random)
        guard try await engine.nodeRow(NodeRow.retired) == nil else {
            throw .damaged(Self.retiredText)
        }
        guard identity.incarnation < .max else {
            throw .damaged("incarnation \(UInt32.max) was the last")
        }
        identity.incarnation += 1
        let start = NodeIncarnation(incarnation: identity.incarnation, number: random.next())
        var batch = RowBatch()
        batch.put(.node, NodeRow.identity, identity.sealed(under: NodeRow.identity))
        IncarnationHistory.put(start, after: engine.syncedSequence, into: &batch)
        let changes = batch
        try await onEngine { () async throws(EngineError) in
            try await engine.commit(changes, durable: true)
        }

        let store = MetadataStore(
            engine: engine,
            identity: identity,
            start: start,
            state: try await StateLoader.state(in: engine, format: format),
            time: time,
            settings: settings,
            logger: logger
        )
        try await store.restoreCheckpoint()
        return store
    }
}

/// Reads the state of a node from its engine, before there is a store.
private struct StateLoader {
    let engine: any KeyValueEngine
    /// Rows of one page.
    private static let pageRows = 1_000

    /// - Returns: nil in a new directory.
    static func identity(in engine: any KeyValueEngine) async throws(MetadataError) -> Identity? {
        let key = NodeRow.identity
        if let value = try await engine.nodeRow(key) {
            guard let identity = try? Identity(sealed: value, under: key) else { throw .damaged("identity") }
            return identity
        }
        for family in [ColumnFamily.rows, .node] {
            let rows = try await onEngine { () async throws(EngineError) in
                try await engine.scan(family, from: [], to: NodeRow.ownEnd, limit: 1)
            }
            guard rows.isEmpty else { throw .damaged("rows without an identity") }
        }
        return nil
    }

    static func state(
        in engine: any KeyValueEngine,
        format: ClusterFormat
    ) async throws(MetadataError) -> NodeState {
        var state = NodeState()
        let key = NodeRow.layout
        if let layout = try await engine.nodeRow(key) {
            guard let layout = try? LayoutRecord(sealed: layout, under: key) else { throw .damaged("layout") }
            state.layout = layout
            state.epoch = layout.epoch
        }
        if let ceiling = try await PromiseCeiling(storedIn: engine) {
            state.raiseCeiling(to: ceiling)
        }
        state.format = format
        let loader = StateLoader(engine: engine)
        try await loader.each("fence", under: NodeRow.fences) { (bucket, fence: Fence) in
            state.raiseFence(of: bucket, to: fence.generation)
        }
        try await loader.each("floor", under: NodeRow.floors) { state.raiseFloor(of: $0, to: $1) }
        try await loader.each("incarnation of another node", under: NodeRow.starts) {
            state.observe($1, of: $0)
        }
        try await loader.each("incarnation of this node", under: NodeRow.ownStarts) {
            state.history.add($0, $1)
        }
        try await loader.eachRow(under: NodeRow.joining) { key, _ throws(MetadataError) in
            guard let partition = try? NodeRow.subject(of: key, PartitionID.self) else {
                throw .damaged("joined partition")
            }
            state.joining.insert(partition)
        }
        return state
    }

    /// Decodes the node rows with a tag; `what` names them in the error about a damaged one.
    private func each<Key: BinaryRecord, Value: BinaryRecord>(
        _ what: String,
        under tag: [UInt8],
        _ body: (Key, Value) -> Void
    ) async throws(MetadataError) {
        try await self.eachRow(under: tag) { row, bytes throws(MetadataError) in
            guard let key = try? NodeRow.subject(of: row, Key.self), let value = try? Value(sealed: bytes, under: row)
            else { throw .damaged(what) }
            body(key, value)
        }
    }

    /// Reads the node rows with a tag in order, page by page.
    private func eachRow(
        under tag: [UInt8],
        _ body: ([UInt8], [UInt8]) throws(MetadataError) -> Void
    ) async throws(MetadataError) {
        var start = tag
        while true {
            let page = try await onEngine { () async throws(EngineError) in
                try await self.engine.scan(.node, from: start, to: [tag[0] + 1], limit: Self.pageRows)
            }
            for (key, value) in page { try body(key, value) }
            guard page.count == Self.pageRows, let last = page.last else { return }
            start = last.key + [0]
        }
    }
}

extension Identity {
    /// The identity of a new directory, before its first incarnation.
    fileprivate init(_ random: any RandomSource) {
        self.init(node: NodeID(high: random.next(), low: random.next()), incarnation: 0)
    }
}

extension PromiseCeiling {
    /// - Returns: nil if the node has promised nothing yet.
    fileprivate init?(storedIn engine: any KeyValueEngine) async throws(MetadataError) {
        let key = NodeRow.ceiling
        guard let value = try await engine.nodeRow(key) else { return nil }
        guard let ceiling = try? PromiseCeiling(sealed: value, under: key) else {
            throw .damaged("ceiling of promises")
        }
        self = ceiling
    }
}

extension ClusterFormat {
    /// - Throws: ``MetadataError/damaged(_:)`` if this release cannot read the cluster's records.
    fileprivate init(storedIn engine: any KeyValueEngine, newest: ClusterFormat) async throws(MetadataError) {
        let key = NodeRow.format
        let value = try await engine.nodeRow(key)
        // After damage the members are requested again.
        self = value.flatMap { try? ClusterFormat(sealed: $0, under: key) } ?? .first
        assert(self != .interim, "Format7Migration runs first.")
        guard self <= newest else {
            throw .damaged(
                "the cluster has format \(self.number), and this release reads up to "
                    + "\(newest.number): install the newer release again"
            )
        }
    }
}

extension KeyValueEngine {
    fileprivate func nodeRow(_ key: [UInt8]) async throws(MetadataError) -> [UInt8]? {
        try await onEngine { () async throws(EngineError) in try await self.get(.node, key) }
    }
}
