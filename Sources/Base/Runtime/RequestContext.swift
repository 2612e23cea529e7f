package import Logging
import StoreModel

/// The S3 request that the current task works for: its id is in the log lines of all nodes.
///
/// A task-local value, which child tasks and tasks started by ``Background/run(_:)`` inherit. A long-lived task started
/// from within a request resets it: `$current.withValue(nil)`.
package struct RequestContext: Hashable, Sendable, CustomStringConvertible {
    /// Nil outside of requests: maintenance, for example.
    @TaskLocal package static var current: RequestContext?

    /// The request id as a number; as text it is the value of `x-amz-request-id`.
    package let id: UInt64

    package init(id: UInt64) { self.id = id }

    /// The request id as clients and logs have it: 16 upper-case hexadecimal digits.
    package var description: String { Hexadecimal.text(self.id).uppercased() }
}

extension Logger.MetadataProvider {
    /// Adds `request_id` to each log line that is written while a request is in progress.
    package static let request = Logger.MetadataProvider {
        RequestContext.current.map { ["request_id": "\($0)"] } ?? [:]
    }
}
