import S3Protocol

/// The fields of one request in the log.
final class RequestLine: LogFields {
    let fields: RequestRecord.Fields
    let requestID: String
    let milliseconds: UInt64
    /// The client's address and port.
    let remote: String?
    let userAgent: String?

    init(
        fields: RequestRecord.Fields,
        requestID: String,
        milliseconds: UInt64,
        remote: String?,
        userAgent: String?
    ) {
        self.fields = fields
        self.requestID = requestID
        self.milliseconds = milliseconds
        self.remote = remote
        self.userAgent = userAgent
    }

    func forEach(_ body: (_ name: String, _ value: LogFieldValue) -> Void) {
        func add(_ name: String, _ text: String?) {
            if let text { body(name, .text(Self.line(text))) }
        }
        add("access_key", self.fields.accessKey)
        add("bucket", self.fields.bucket)
        body("bytes_in", .number(self.fields.bytesIn))
        body("bytes_out", .number(self.fields.bytesOut))
        add("cause", self.fields.cause)
        if let chunks = self.fields.chunksPulled { body("chunks_pulled", .number(UInt64(chunks))) }
        body("code", .number(UInt64(self.fields.status)))
        add("copy_mode", self.fields.copyMode)
        body("duration_ms", .number(self.milliseconds))
        add("error", self.fields.error)
        add("key", self.fields.key)
        add("op", self.fields.operation)
        add("remote", self.remote)
        add("request_id", self.requestID)
        add("source", self.fields.source)
        add("user_agent", self.userAgent)
    }

    /// Percent-encodes control characters, so that clients cannot inject log lines.
    private static func line(_ text: String) -> String {
        guard text.hasControlCharacters else { return text }
        return PercentEncoding.encode(text.utf8, escapingSlash: false)
    }
}
