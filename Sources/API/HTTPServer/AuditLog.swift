package import Runtime

/// A change by an administrator, a sign-in, or an issued key; no field ever has a secret.
package struct AuditEvent: Sendable {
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
    package let client: ClientAddress
    /// The status of the response.
    package var status = 200
    /// Why the request has failed.
    package var error = ""
    /// The events without an actor that were left out before this one.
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
    /// The events without an actor in one minute, so that strangers cannot fill a disk.
    private static let anonymousEventsMax = 100

    private let limiter: LogLimiter
    private let write: @Sendable (AuditEvent) -> Void

    package init(time: any TimeSource, write: @escaping @Sendable (AuditEvent) -> Void) {
        self.limiter = LogLimiter(time, messagesMax: Self.anonymousEventsMax)
        self.write = write
    }

    /// Writes an event; callers do so before they respond.
    package func record(_ event: AuditEvent) {
        guard let suppressed = event.actor == nil ? self.limiter.admit() : 0 else { return }
        var event = event
        event.suppressed = suppressed
        self.write(event)
    }
}
