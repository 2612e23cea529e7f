import FoundationEssentials
package import HTTPServer
import Synchronization

/// A body of a request that can have secrets; the audit log has all other bodies as they are.
package protocol AuditedBody: Encodable {
    var withoutSecrets: Self { get }
}

/// Collects the audit event of one request, which the router writes.
package final class AuditNote: Sendable {
    /// The note of the request that the present task answers.
    @TaskLocal package static var current: AuditNote?

    private let state: Mutex<AuditEvent>

    package init(_ event: AuditEvent) { self.state = Mutex(event) }

    package var event: AuditEvent {
        get { self.state.withLock { $0 } }
        set { self.state.withLock { $0 = newValue } }
    }

    /// Adds the decoded body of the request.
    package func record(body: some Encodable) { self.event.detail = Self.text(of: body) }

    /// Adds entries that the request has changed.
    package func record(_ changes: [AuditEvent.Change]) {
        self.state.withLock { $0.changes += changes }
    }

    /// The JSON of a value, without its secrets.
    package static func text(of value: some Encodable) -> String {
        let shown: any Encodable = (value as? any AuditedBody)?.withoutSecrets ?? value
        let data = try? AdminJSON.encode(shown, as: .withoutEscapingSlashes)
        return String(decoding: data ?? Data(), as: UTF8.self)
    }
}

extension String {
    /// A URL without what may be a secret: empty if it has a password, and without its query.
    ///
    /// Such URLs are refused, but refusals are audited, too.
    package var urlWithoutSecrets: String {
        // A password may have slashes, so each `@` counts.
        guard !self.utf8.contains(UInt8(ascii: "@")) else { return "" }
        return String(decoding: self.utf8.prefix { !"?#".utf8.contains($0) }, as: UTF8.self)
    }
}
