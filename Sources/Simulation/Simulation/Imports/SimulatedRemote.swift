package import NIOCore
package import ObjectStore
package import SimulatedRuntime
package import StoreModel
import Synchronization

/// Another store with one bucket: it fails, stalls, sends short bodies, and omits keys from lists.
package final class SimulatedRemote: RemoteConnector, RemoteStore {
    package struct Entry: Sendable {
        package var object: RemoteObject
        /// Nil for a delete marker.
        package let body: ByteBuffer?
    }

    package struct State: Sendable {
        /// The versions of each key, oldest first.
        package var keys: [ObjectKey: [Entry]] = [:]
        package var unlisted: Set<ObjectKey> = []
        /// Only the list of all versions omits these.
        package var omittedFromVersions: Set<ObjectKey> = []
        package var keepsVersions = false
        package var isDown = false
        /// How many of 1,000 requests fail; as many stall, and as many bodies end early.
        package var faultPermille = 0
        /// The time that a body takes, in nanoseconds.
        package var bodyDelay: UInt64 = 0
        /// The time that each answer takes beyond the usual one, in nanoseconds.
        package var answerDelay: UInt64 = 0
        /// The most entries in a page of a client's list.
        package var pageEntries = Limit.listEntries
        /// The number of requests so far, without those for ranges.
        package var requests = 0
        /// The keys whose content was requested, in order.
        package var opened: [ObjectKey] = []
        fileprivate var writes: UInt64 = 0
    }

    package static let record = RemoteRecord(url: "old", region: "", accessKey: "", secret: SecretText("password"))

    private let simulator: Simulator
    private let state = Mutex(State())

    package init(_ simulator: Simulator) { self.simulator = simulator }

    package func withState<Value: Sendable>(_ work: (inout State) -> Value) -> Value {
        self.state.withLock { work(&$0) }
    }

    /// Stores an object, or deletes it if `body` is nil; each write is a second after the last.
    package func write(_ body: ByteBuffer?, to key: ObjectKey, hasETag: Bool = true) {
        self.withState { state in
            state.writes += 1
            var object = RemoteObject(
                etag: hasETag ? body.map(BodyOracle.etag) : nil,
                size: UInt64(body?.readableBytes ?? 0),
                modified: HybridTime(microseconds: state.writes * 1_000_000)
            )
            if state.keepsVersions {
                object.versionID = "\(state.writes)"
            } else {
                state.keys[key] = []
            }
            if state.keepsVersions || body != nil {
                state.keys[key, default: []].append(Entry(object: object, body: body))
            }
        }
    }

    package func store(_ bucket: String, at remote: RemoteRecord, for target: ImportTarget) -> any RemoteStore { self }

    package func list(_ query: RemoteQuery, from cursor: [UInt8]?) async throws(RemoteError) -> RemotePage {
        try await self.answer { state in
            let after = cursor ?? query.after?.bytes ?? []
            let listed = state.keys.sorted { $0.key < $1.key }.filter { key, entries in
                after.lexicographicallyPrecedes(key.bytes) && key.bytes.starts(with: query.prefix?.bytes ?? [])
                    && !state.unlisted.contains(key)
                    && !(query.includesVersions && query.prefix == nil && state.omittedFromVersions.contains(key))
                    && (query.includesVersions ? !entries.isEmpty : entries.last?.body != nil)
            }
            let keys = listed.prefix(query.limit).map { key, entries in
                let versions = entries.suffix(query.includesVersions ? .max : 1).map { entry in
                    var version = RemoteVersion(
                        id: query.includesVersions ? entry.object.versionID : nil,
                        size: entry.object.size,
                        modified: entry.object.modified
                    )
                    version.isMarker = entry.body == nil
                    return version
                }
                return RemoteKey(key, versions: versions)
            }
            return RemotePage(keys: keys, next: listed.count > keys.count ? keys.last?.key.bytes : nil)
        }
    }

    package func describe(_ key: ObjectKey, version: String?, copy: Version?) async throws(RemoteError) -> RemoteObject?
    {
        try await self.entry(key, version: version)?.object
    }

    package func open(_ key: ObjectKey, version: String?) async throws(RemoteError) -> (any RemoteContent)? {
        self.withState { $0.opened.append(key) }
        guard let entry = try await self.entry(key, version: version), var body = entry.body else { return nil }
        if self.drawFault() { body.moveWriterIndex(to: body.readerIndex + body.readableBytes / 2) }
        await self.simulator.sleep(nanoseconds: self.withState { $0.bodyDelay })
        return Content(object: entry.object, body: PiecewiseBody(body, self.simulator, pauseMicroseconds: 0))
    }

    package func entries(of request: ListRequest) async throws(RemoteError) -> RemoteListing {
        try await self.answer { state in
            var listing = RemoteListing()
            for (key, entries) in state.keys.sorted(by: { $0.key < $1.key })
            where !state.unlisted.contains(key) && entries.last?.body != nil {
                listing.isTruncated = listing.entries.count >= min(request.limit, state.pageEntries)
                if listing.isTruncated { break }
                listing.append(key.bytes, object: entries.last?.object, for: request)
            }
            return listing
        }
    }

    package func find(_ key: ObjectKey) async throws(RemoteError) -> RemoteObject? {
        try await self.entry(of: key)
    }

    package func entry(of key: ObjectKey) async throws(RemoteError) -> RemoteObject? {
        try await self.entry(key, version: nil)?.object
    }

    package func read(_ range: Range<UInt64>, of object: RemoteObject, at key: ObjectKey) -> any BodySource {
        let length = self.drawFault() ? range.count / 2 : range.count
        let body = self.withState { $0.keys[key]?.last?.body }?.getSlice(at: Int(range.lowerBound), length: length)
        return PiecewiseBody(body ?? ByteBuffer(), self.simulator, pauseMicroseconds: 0)
    }

    package func partSizes(of object: RemoteObject, at key: ObjectKey) -> [UInt64] { [] }

    private func entry(_ key: ObjectKey, version: String?) async throws(RemoteError) -> Entry? {
        try await self.answer { state in
            let entry = state.keys[key]?.last {
                version ?? $0.object.versionID == $0.object.versionID
            }
            return entry?.body == nil ? nil : entry
        }
    }

    /// An answer that stalls is out of date when it arrives.
    private func answer<Value: Sendable>(_ read: (inout State) -> Value) async throws(RemoteError) -> Value {
        let value = self.withState(read)
        self.withState { $0.requests += 1 }
        let microseconds = self.drawFault() ? 600_000 : 3_000
        await self.simulator.sleep(
            nanoseconds: UInt64(self.simulator.draw { $0.number(in: 1...microseconds) }) * 1_000
                + self.withState { $0.answerDelay }
        )
        guard !self.withState({ $0.isDown }), !self.drawFault() else {
            throw RemoteError(.sourceUnavailable, "it is down")
        }
        return value
    }

    private func drawFault() -> Bool {
        let permille = self.withState { $0.faultPermille }
        return self.simulator.draw { $0.chance(permille: permille) }
    }

    private struct Content: RemoteContent {
        let object: RemoteObject
        let body: PiecewiseBody
        let partSizes: [UInt64] = []

        func next() async throws -> ByteBuffer? { try await self.body.next() }

        func partsAtEnd() -> (list: PartList, etag: String)? { nil }
    }
}
