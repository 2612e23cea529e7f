import FoundationEssentials
package import HTTPServer
import Synchronization

/// A body of a request that can have secrets; the audit log has all other bodies as they are.
package protocol AuditedBody: Encodable {
    var withoutSecrets: Self { get }
}

/// Collects the audit event of one request, which the router writes.
package final class AuditNote: Sendable {
    private let state: Mutex<AuditEvent>

    init(_ event: AuditEvent) { self.state = Mutex(event) }

    package var event: AuditEvent {
        get { self.state.withLock { $0 } }
        set { self.state.withLock { $0 = newValue } }
    }

    /// Adds the decoded body of the request.
    package func record(body: some Encodable) {
        let shown: any Encodable = (body as? any AuditedBody)?.withoutSecrets ?? body
        let data = try? AdminJSON.encode(shown, as: .withoutEscapingSlashes)
        self.event.detail = String(decoding: data ?? Data(), as: UTF8.self)
    }
}
