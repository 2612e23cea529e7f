import Logging
import ObjectStore
package import S3Protocol

/// Access log in JSON: takes the line of each request.
///
/// Through a `Logger` and its metadata a line would cost more than verifying a signature.
package protocol RequestLog: Sendable {
    /// A line with the fields that all lines have.
    func beginLine() -> JSONLine
    func write(_ line: consuming JSONLine)
}

/// What takes the fields of a request's line.
protocol LogFields {
    mutating func add(_ name: String, text: String)
    mutating func add(_ name: String, number: UInt64)
}

extension JSONLine: LogFields {}

extension Logger.Metadata: LogFields {
    mutating func add(_ name: String, text: String) { self[name] = .string(text) }
    mutating func add(_ name: String, number: UInt64) { self[name] = "\(number)" }
}

extension LogFields {
    /// Percent-encodes control characters, so that clients cannot inject log lines.
    fileprivate mutating func add(_ name: String, untrusted text: String?) {
        guard let text else { return }
        guard text.hasControlCharacters else { return self.add(name, text: text) }
        self.add(name, text: PercentEncoding.encode(text.utf8, escapingSlash: false))
    }
}

extension RequestRecord.Fields {
    /// Adds the fields that have a value, sorted by name.
    func write(
        to line: inout some LogFields,
        requestID: String,
        milliseconds: UInt64,
        remote: String?,
        userAgent: String?
    ) {
        line.add("access_key", untrusted: self.accessKey)
        line.add("bucket", untrusted: self.bucket)
        line.add("bytes_in", number: self.bytesIn)
        line.add("bytes_out", number: self.bytesOut)
        line.add("cause", untrusted: self.cause)
        if let chunks = self.chunksPulled { line.add("chunks_pulled", number: UInt64(chunks)) }
        line.add("code", number: UInt64(self.status))
        line.add("copy_mode", untrusted: self.copyMode?.rawValue)
        line.add("duration_ms", number: milliseconds)
        line.add("error", untrusted: self.error)
        line.add("key", untrusted: self.key)
        line.add("op", text: S3Operation.name(of: self.operation))
        line.add("remote", untrusted: remote)
        line.add("request_id", text: requestID)
        line.add("source", untrusted: self.source)
        line.add(
            "user_agent",
            untrusted: userAgent.map {
                $0.utf8.count <= 1_024 ? $0 : String(decoding: $0.utf8.prefix(1_024), as: UTF8.self)
            }
        )
    }
}
