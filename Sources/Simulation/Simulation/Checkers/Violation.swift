/// A broken guarantee of the store, as a run observed it.
package struct Violation: Error, Hashable, Sendable, CustomStringConvertible {
    package enum Kind: String, Hashable, Sendable, CaseIterable {
        /// The operations on a key have no linearization.
        case notLinearizable
        /// Creations and deletions of the bucket have no linearization.
        case bucketNotLinearizable
        /// A common prefix was listed, or a bucket was "not empty", although no key existed.
        case phantomKey
        /// A page of a listing is out of order or out of bounds.
        case wrongPage
        /// A version is lost, has lost an edit, is out of order, or exists after its deletion.
        case wrongVersions
        /// An upload was completed twice, or both completed and aborted.
        case uploadClosedTwice
        /// Two tries of one request took effect, or one was refused after another had succeeded.
        case notIdempotent
        /// A node serves with a disk that was rolled back or emptied.
        case servesRolledBackDisk
        /// A layout change was reported complete by a layout that is older than the change.
        case changeNotInForce
        /// A node whose disk is full has stored a new version.
        case reserveUsed
        /// A replica had the row of a manifest before a crash, and has none after its recovery.
        case forgottenAccept
        /// A body, a size or an ETag differs from what was stored.
        case wrongBytes
        /// Lifecycle expiry has deleted an object that was not due.
        case wronglyExpired
        /// A job has lost or replaced a write, or has left a key undone without a reason.
        case wrongJob
        /// An import has undone the change of a client, or differs from its source.
        case wrongImport
        /// A write has no event, an event has no write, or the events of a key are out of order.
        case wrongEvents
        /// The target of a replication lacks a change, or has got one that no rule sends.
        case wrongReplica
        /// A version was destroyed, or its retention shortened, while its lock was in force.
        case lockBroken
        /// A cluster key was retired although something needs it.
        case keyRetiredEarly
        /// A snapshot changes or is no consistent cut, or a rollback or a fork is wrong.
        case wrongSnapshot
        /// A live version has too few replicas, or no reference that protects its chunks.
        case contentAtRisk
        /// Something cannot be read after a failure that `triolet status` has allowed.
        case wrongStatus
        /// A write that a minority has accepted is neither chosen nor superseded.
        case undecided
        /// A download that makes progress breaks off.
        case brokenDownload
        /// After repair, a chunk is not on exactly its primary replicas.
        case notRepaired
        /// Unused chunks, references or rows are never removed.
        case leak
        /// The sizes that a node or a record has counted are not those of the versions.
        case wrongSizes
        /// An operation does not end, or fails although the cluster is healthy.
        case noProgress
        /// A node does not start.
        case cannotOpen
    }

    package let kind: Kind
    package let details: String

    package init(_ kind: Kind, _ details: String) {
        self.kind = kind
        self.details = details
    }

    package var description: String { "\(self.kind.rawValue): \(self.details)" }
}

extension Violation.Kind {
    /// What a user of the store would notice.
    package var consequence: String {
        switch self {
        case .notLinearizable: "a client reads stale data, or an acknowledged write is lost"
        case .bucketNotLinearizable: "a bucket disappears or reappears"
        case .phantomKey: "a listing shows deleted objects"
        case .notIdempotent: "a retried write takes effect twice, or conflicts with its first try"
        case .wrongVersions: "a version is lost, or a deleted one returns"
        case .uploadClosedTwice: "an aborted upload becomes an object, or one becomes two"
        case .wrongPage: "a listing skips or repeats objects"
        case .servesRolledBackDisk: "a node with an old disk serves old data"
        case .changeNotInForce: "an operator switches off a node that is still a member"
        case .reserveUsed: "a disk fills up, and its node can neither delete nor start"
        case .forgottenAccept: "an object loses its content if another node misses it, too"
        case .wronglyExpired: "an object that no lifecycle rule expires is deleted"
        case .wrongImport: "an import undoes a write of a client, or differs from its source"
        case .wrongEvents: "a receiver misses an event, or gets a wrong one"
        case .wrongReplica: "the second site misses a change, or gets a wrong one"
        case .wrongJob: "a job loses or replaces a write of a client"
        case .wrongSnapshot: "a snapshot, a rollback or a fork has the wrong objects"
        case .keyRetiredEarly: "a retired key is still needed"
        case .lockBroken: "a locked version is destroyed"
        case .wrongBytes: "a client reads wrong bytes"
        case .contentAtRisk: "an object loses its content, at once or with the next disk"
        case .wrongStatus: "an operator stops a node as allowed, and objects are unreadable"
        case .undecided: "a failed write takes effect months later"
        case .brokenDownload: "a slow download breaks off"
        case .notRepaired: "an object stays on too few nodes"
        case .leak: "disk space is never freed"
        case .wrongSizes: "sizes are wrong, and quotas with them"
        case .noProgress: "requests fail or never end"
        case .cannotOpen: "a node does not start"
        }
    }
}
