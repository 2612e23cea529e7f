package import Runtime
import Synchronization

/// A change by an administrator, a sign-in, or an issued key; no field ever has a secret.
package struct AuditEvent: Sendable {
    /// One entry that a request has changed: a key, a user, a policy, a webhook and the like.
    package struct Change: Sendable {
        package enum Kind: String, Sendable {
            case created, changed, deleted
        }

        /// The kind of the entry and its name: `users/alice`.
        package let entry: String
        package let kind: Kind
        /// The new values as JSON, without secrets; empty for a deletion.
        package let values: String

        package init(of entry: String, _ kind: Kind, values: String) {
            self.entry = entry
            self.kind = kind
            self.values = values
        }
    }

    /// The user or the proof of the sender; nil if the sender has proven nothing.
    package var actor: String?
    /// The operation: `createKey`, `AssumeRole`.
    package var action: String
    /// What the operation concerns: a path, a role, a user.
    package var target = ""
    /// The values that the request sets.
    package var detail = ""
    /// The id of the key that was issued or has signed in.
    package var accessKey = ""
    /// The role that narrows the key which AssumeRole has issued.
    package var role = ""
    package let client: ClientAddress
    /// The status of the response.
    package var status = 200
    /// Why the request has failed.
    package var error = ""
    /// Each gets a line of its own; with the status 503 they may not have taken effect.
    package var changes: [Change] = []
    /// The refusals that were left out before this one.
    package var suppressed = 0

    package init(_ action: String, from client: ClientAddress) {
        self.action = action
        self.client = client
    }
}

/// The audit log of a node, which all its ports share.
///
/// Source: docs/operate/audit.md.
package final class AuditLog: Sendable {
    /// The refusals of one actor in a minute, so that a key without permissions cannot fill a disk.
    private static let refusalsMax = 100
    /// The same for all actors that have proven who they are: a public issuer has millions.
    private static let allRefusalsMax = 1_000
    /// The longest `detail` of a refusal, in bytes.
    private static let refusedDetailBytes = 1 << 10

    private let time: any TimeSource
    /// The limiters of the actors that were refused last; nil stands for all strangers.
    private let limiters = Mutex(BoundedCache<String?, LogLimiter>(countMax: 4_096))
    private let commonLimiter: LogLimiter
    private let write: @Sendable (AuditEvent) -> Void
    private let countSuppressed: @Sendable () -> Void

    /// `countSuppressed` is called for each event that is left out.
    package init(
        time: any TimeSource,
        countSuppressed: @escaping @Sendable () -> Void = {},
        write: @escaping @Sendable (AuditEvent) -> Void
    ) {
        self.time = time
        self.commonLimiter = LogLimiter(time, messagesMax: Self.allRefusalsMax)
        self.countSuppressed = countSuppressed
        self.write = write
    }

    /// Writes an event; callers do so before they respond.
    ///
    /// Only an event that has changed nothing is ever left out.
    package func record(_ event: AuditEvent) {
        var event = event
        if event.changes.isEmpty, event.actor == nil || (400..<500).contains(event.status) {
            guard let suppressed = self.admitRefusal(of: event.actor) else { return self.countSuppressed() }
            event.suppressed = suppressed
            event.detail = String(decoding: event.detail.utf8.prefix(Self.refusedDetailBytes), as: UTF8.self)
        }
        self.write(event)
    }

    /// - Returns: nil to leave the refusal out; otherwise how many were left out before it.
    private func admitRefusal(of actor: String?) -> Int? {
        let limiter = self.limiters.withLock { limiters in
            let limiter = limiters.value(for: actor) ?? LogLimiter(self.time, messagesMax: Self.refusalsMax)
            limiters.insert(limiter, for: actor)
            return limiter
        }
        guard let own = limiter.admit() else { return nil }
        return actor == nil ? own : self.commonLimiter.admit().map { $0 + own }
    }
}
