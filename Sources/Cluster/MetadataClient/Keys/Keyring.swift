package import Encryption
package import ObjectStore
import PeerProtocol
import Placement
import Register
import Runtime
package import StoreModel
import Synchronization

/// What a node knows of the cluster keys.
final class KeyringState: Sendable {
    struct Fields {
        var keys: ClusterKeys
        /// The register, and when the read of it began.
        var known: (record: ClusterKeysRecord, since: MonotonicInstant)?
        /// See ``ClusterKeysRecord/Report/finished``.
        var finished: UInt64?
    }

    let fields: Mutex<Fields>

    init(_ keys: ClusterKeys) { self.fields = Mutex(Fields(keys: keys)) }
}

extension MetadataClient {
    package var keyring: Keyring { Keyring(metadata: self) }
}

/// Wraps and unwraps content keys with the node's cluster keys.
///
/// Problem: content is encrypted at rest, but a copy and a rotation of keys must not rewrite it. Idea: each version has
/// a content key of its own, and stores it wrapped by a cluster key or by a customer's key. Copies and rotations only
/// wrap that one key again.
///
/// Invariant: a version of a cluster key wraps only once all members have it; the register `cluster keys` says so (rule
/// KEY-1).
///
/// Source: docs/protocol/encryption.md, "Cluster keys".
package struct Keyring: Sendable {
    /// The age up to which a read of the register decides which version wraps (rule KEY-2).
    package static let ageMax = Duration.seconds(5)

    let metadata: MetadataClient

    private var state: KeyringState { self.metadata.keyringState }

    /// The keys of the node's file; empty if it has none.
    package var keys: ClusterKeys { self.state.fields.withLock { $0.keys } }

    /// The register as it was last read; nil before the first read.
    package var lastRecord: ClusterKeysRecord? { self.state.fields.withLock { $0.known?.record } }

    /// Replaces the keys, after the file has changed.
    package func load(_ keys: ClusterKeys) { self.state.fields.withLock { $0.keys = keys } }

    // MARK: Wrapping

    /// The encryption of a new object: the request's, else the bucket's, else the cluster's.
    package func encryption(_ requested: EncryptionRequest?, in bucket: BucketRecord) -> EncryptionRequest? {
        let encryptsAll = self.metadata.settings.encryptsAll
        return requested ?? EncryptionRequest(defaultOf: bucket.settings, encryptsAll: encryptsAll)
    }

    /// The key that wraps content keys for a request now.
    ///
    /// - Throws: `noClusterKeys`, `unknownKey`, `keyUnavailable`, `olderRelease`.
    package func wrapper(for request: EncryptionRequest) async throws(ClusterError) -> WrappingKey {
        switch request {
        case .managed: return try await self.wrapper(named: KeyVersion.defaultName, as: .managed)
        case .named(let name, let label):
            var wrapper = try await self.wrapper(named: name, as: .named)
            wrapper.label = label
            return wrapper
        case .customer(let key):
            guard self.metadata.clusterFormat >= .second else { throw ClusterError(.olderRelease) }
            return key.wrapper
        }
    }

    private func wrapper(named name: String, as kind: WrappedKey.Kind) async throws(ClusterError) -> WrappingKey {
        let keys = self.keys
        guard !keys.isEmpty else { throw ClusterError(.noClusterKeys) }
        guard let current = try await self.record().current(named: name) else {
            let isKnown = keys.versions.contains { $0.name == name }
            throw ClusterError(isKnown ? .keyUnavailable : .unknownKey, facts: ["key": name])
        }
        guard let wrapper = keys.wrapper(current.id, as: kind) else {
            throw ClusterError(.keyUnavailable, facts: ["key": "\(current)"])
        }
        assert(wrapper.id == current.id, "Only a version that all members have wraps.")
        return wrapper
    }

    /// A new content key for an object in a bucket; nil if the object stays unencrypted.
    ///
    /// - Throws: `customerKeyBlocked`, and as ``wrapper(for:)``.
    package func newKey(
        _ requested: EncryptionRequest?,
        in bucket: BucketRecord
    ) async throws(ClusterError) -> ContentKey? {
        guard let request = self.encryption(requested, in: bucket) else { return nil }
        if case .customer = request { try bucket.checkAcceptsCustomerKeys() }
        return ContentKey(wrappedBy: try await self.wrapper(for: request), self.metadata.environment.random)
    }

    /// The key that encrypts secrets and part copies into unencrypted uploads; nil until one is active.
    package func defaultWrapper() async throws(ClusterError) -> WrappingKey? {
        guard !self.keys.isEmpty, try await self.record().current(named: KeyVersion.defaultName) != nil else {
            return nil
        }
        return try await self.wrapper(for: .managed)
    }

    /// - Throws: `wrongCustomerKey`; `keyUnavailable` if the node's file lacks the cluster key.
    package func unwrap(_ wrapped: WrappedKey, with customer: CustomerKey?) throws(ClusterError) -> ContentKey {
        let isCustomer = wrapped.kind == .customer
        guard let key = isCustomer ? customer?.unwrap(wrapped) : self.keys.unwrap(wrapped) else {
            throw ClusterError(isCustomer ? .wrongCustomerKey : .keyUnavailable)
        }
        return key
    }

    /// The same content key under the current version of its cluster key.
    ///
    /// Each change that stores a wrapped key calls this just before (rule KEY-2).
    ///
    /// - Throws: `keyUnavailable`.
    package func renewed(_ wrapped: WrappedKey) async throws(ClusterError) -> WrappedKey {
        guard wrapped.kind != .customer else { return wrapped }
        guard let name = self.keys.version(wrapped.keyID)?.name else {
            throw ClusterError(.keyUnavailable)
        }
        guard try await self.record().current(named: name)?.id != wrapped.keyID else { return wrapped }
        var wrapper = try await self.wrapper(named: name, as: wrapped.kind)
        wrapper.label = wrapped.label
        return try self.unwrap(wrapped, with: nil).rewrapped(by: wrapper).wrapped
    }

    /// Renews the wrapped key of a version, if it has one.
    package func renew(_ version: inout Version) async throws(ClusterError) {
        guard let key = version.encryption?.key else { return }
        let renewed = try await self.renewed(key)
        version.encryption?.key = renewed
    }

    // MARK: The register

    /// Why this node must not serve; nil if it has every key that is in use.
    package func problem() async throws(ClusterError) -> String? {
        let record = try await self.record()
        let keys = self.keys
        let lacking = record.active.filter { keys.version($0.id) == nil }
        if !lacking.isEmpty {
            return "encryption keys of the cluster are missing or wrong in encryption.key_file: "
                + lacking.map(\.description).joined(separator: ", ")
        }
        guard self.metadata.settings.encryptsAll, record.active.isEmpty else { return nil }
        return "encryption.all is set: waiting until all nodes have the same default key"
    }

    /// Records that this node has rewrapped all its rows for a rotation.
    package func finish(rotation: UInt64) {
        self.state.fields.withLock { $0.finished = rotation }
    }

    /// The register, as read within ``ageMax``.
    ///
    /// A node that waits for the first activation reads it for each request.
    package func record() async throws(ClusterError) -> ClusterKeysRecord {
        let (known, hasKeys) = self.state.fields.withLock { ($0.known, !$0.keys.isEmpty) }
        if let known, !hasKeys || !known.record.active.isEmpty,
            self.metadata.environment.time.now.elapsed(since: known.since) <= Self.ageMax
        {
            return known.record
        }
        return try await self.refresh()
    }

    /// Reads the register, and reports this node's keys if that changes it.
    package func refresh() async throws(ClusterError) -> ClusterKeysRecord {
        // Nodes of release 0.2.0 do not know the register.
        guard self.metadata.clusterFormat >= .second, let layout = self.metadata.layouts.layout else {
            return ClusterKeysRecord()
        }
        let began = self.metadata.environment.time.now
        let body = try await self.metadata.read(.clusterKeys).body
        var record = try self.metadata.records.decoding(.clusterKeys) {
            try ClusterKeysRecord(body: body)
        }
        let (keys, finished) = self.state.fields.withLock { ($0.keys.versions, $0.finished) }
        let change = ReportKeysChange(
            report: .init(node: self.metadata.caller.own, ids: keys.map(\.id), finished: finished),
            keys: keys,
            members: layout.members,
            epoch: layout.isJoint ? nil : layout.epoch
        )
        // A cluster without keys never writes the register. If the change fails, the caller has what was read, and the
        // next refresh reports again.
        if body != nil || !keys.isEmpty, change.applied(to: record) != record {
            record = (try? await self.metadata.writer.change(.clusterKeys, change).outcome) ?? record
        }
        self.state.fields.withLock { [record] in
            if $0.known.map({ $0.since <= began }) ?? true { $0.known = (record, began) }
        }
        return record
    }
}

extension BucketRecord {
    /// - Throws: `customerKeyBlocked` if the bucket refuses new objects under SSE-C.
    package func checkAcceptsCustomerKeys() throws(ClusterError) {
        if self.settings.encryption?.blocksCustomerKeys == true {
            throw ClusterError(.customerKeyBlocked)
        }
    }
}

/// Stores the report of a member; the outcome is the record afterwards.
private struct ReportKeysChange: RegisterChange {
    let report: ClusterKeysRecord.Report
    let keys: [KeyVersion]
    let members: [NodeID]
    let epoch: UInt64?

    func applied(to record: ClusterKeysRecord) -> ClusterKeysRecord {
        var record = record
        record.add(self.report, keys: self.keys, members: self.members, epoch: self.epoch)
        return record
    }

    func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<ClusterKeysRecord> {
        let record = self.applied(to: try ClusterKeysRecord(body: value?.body))
        return .write(body: record.encoded, hasGarbage: false, record)
    }
}
