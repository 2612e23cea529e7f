import S3Protocol

/// An error response of an S3 server.
package struct S3Failure: Error, Hashable, Sendable, CustomStringConvertible {
    /// The longest pause that a store can ask for.
    private static let pauseMax = 120

    package let status: Int
    /// The S3 error code; empty if the response has no body, as the response to a HEAD.
    package let code: String
    package let message: String
    package let requestID: String
    /// The `Retry-After` header, in seconds; nil if there is none.
    package var retryAfter: Int?
    /// The bucket that the error names, if any.
    package private(set) var bucket: String?
    /// The region that the store demands, if any.
    private(set) var region: String?

    init(status: Int, code: String = "", message: String = "", requestID: String = "") {
        self.status = status
        self.code = code
        self.message = message
        self.requestID = requestID
    }

    package init(unreadable status: Int) {
        self.init(status: status, code: "MalformedXML", message: "The response is not valid XML.")
    }

    /// Reads the error from a response body; returns nil if the body contains none.
    ///
    /// In a success, an `<Error>` that cannot be parsed still counts as an error.
    init?(status: Int, body: [UInt8]) {
        guard body.firstRange(of: "<Error".utf8) != nil else { return nil }
        guard let root = try? XMLNode(parsing: body, limits: .remote) else {
            guard (200..<300).contains(status) else { return nil }
            self.init(unreadable: status)
            return
        }
        guard let error = root.name == "Error" ? root : root.all("Error").first else { return nil }
        self.init(
            status: status,
            code: error["Code"] ?? "",
            message: error["Message"] ?? "",
            requestID: error["RequestId"] ?? ""
        )
        self.bucket = error["BucketName"]
        self.region = error["Region"]
    }

    static func isTransient(status: Int) -> Bool { status >= 500 && status != 501 || [408, 429].contains(status) }

    /// Whether the same request may succeed later; an error after the status 200 has only its code.
    package var isTransient: Bool {
        Self.isTransient(status: self.status)
            || ["InternalError", "RequestTimeout", "ServiceUnavailable", "SlowDown"].contains(self.code)
    }

    /// The pause that a store asks for because it gets too many requests, at least zero; nil for any other error.
    ///
    /// Source: RFC 9110, section 10.2.3.
    package var slowDown: Duration? {
        let isThrottled = self.status == 429 || self.status == 503 && self.code.isEmpty && self.retryAfter != nil
        guard isThrottled || self.code == "SlowDown" else { return nil }
        return .seconds(min(max(0, self.retryAfter ?? 0), Self.pauseMax))
    }

    package var description: String {
        let message = self.message.isEmpty ? "" : ": \(self.message)"
        let request = self.requestID.isEmpty ? "" : " (request \(self.requestID))"
        return "\(self.status) \(self.code)\(message)\(request)"
    }
}
