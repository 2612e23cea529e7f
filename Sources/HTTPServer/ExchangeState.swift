package import NIOHTTP1

/// Progress of one request and its response.
struct ExchangeState {
    enum Response {
        case none
        /// The head was written.
        case begun
        case ended
    }

    private(set) var keepsAlive = false
    private(set) var isHead = false
    private(set) var version = HTTPVersion.http1_1
    /// Whether the head declares the length of the body.
    private(set) var isDelimited = true
    /// See ``NIOHTTP1/HTTPRequestHead/hasUnclearLength``.
    private(set) var hasUnclearLength = false
    /// Bytes of the body that have not arrived; nil if the length is unknown.
    private(set) var remainingBytes: UInt64?
    /// Whether the client waits for `100 Continue` before it sends the body.
    var expectsContinue = false
    var requestEnded = true
    var response = Response.none
    /// Whether the response has `Connection: close`.
    var closesAfter = false

    /// No request yet.
    init() {}

    init(_ head: HTTPRequestHead) {
        self.isHead = head.method == .HEAD
        self.version = head.version == .http1_0 ? .http1_0 : .http1_1
        let framing = RequestFraming(head)
        self.hasUnclearLength = framing.hasUnclearLength
        self.isDelimited = !self.hasUnclearLength && !framing.lacksLength
        // After an upgrade the decoder reads no further request.
        self.keepsAlive =
            head.isKeepAlive && head.method != .CONNECT && !framing.hasUpgrade && self.isDelimited
        self.requestEnded = false
        if framing.coding != nil {
            self.remainingBytes = nil
        } else {
            self.remainingBytes = framing.length.flatMap { UInt64($0.withoutEndSpace) } ?? 0
        }
        // For an empty body too: botocore takes a response without a preceding 100 for a rejection,
        // and then misreads the next response on the same connection.
        self.expectsContinue =
            framing.hasExpectation && head.version != .http1_0
            && head.headers[canonicalForm: "expect"].contains { $0.lowercased() == "100-continue" }
    }

    mutating func didReceive(_ bytes: Int) {
        guard let remaining = self.remainingBytes else { return }
        self.remainingBytes = remaining - min(UInt64(bytes), remaining)
    }
}

extension HTTPRequestHead {
    /// Whether the body's length is given twice or in an unknown coding, as in request smuggling.
    ///
    /// The decoder rejects most of these. A proxy in front of this server may interpret any of them
    /// differently, and the two would disagree about where the next request begins.
    /// Source: RFC 9112, sections 6.1 and 6.3.
    package var hasUnclearLength: Bool { RequestFraming(self).hasUnclearLength }
}

/// The framing headers of a request, found in one pass.
private struct RequestFraming {
    private let method: HTTPMethod
    private let version: HTTPVersion
    /// The first `Content-Length`.
    private(set) var length: String?
    /// The first `Transfer-Encoding`.
    private(set) var coding: String?
    private var codingCount = 0
    private(set) var hasUpgrade = false
    private(set) var hasExpectation = false

    init(_ head: HTTPRequestHead) {
        self.method = head.method
        self.version = head.version
        for (name, value) in head.headers {
            switch FramingHeader(name) {
            case .contentLength: self.length = self.length ?? value
            case .transferEncoding:
                self.coding = self.coding ?? value
                self.codingCount += 1
            case .upgrade: self.hasUpgrade = true
            case .expect: self.hasExpectation = true
            case .connection, nil: break
            }
        }
    }

    var hasUnclearLength: Bool {
        guard let coding = self.coding else { return false }
        return self.codingCount > 1 || coding.withoutEndSpace.lowercased() != "chunked"
            || self.version == .http1_0 || self.length != nil
    }

    /// Whether the request has neither `Content-Length` nor `Transfer-Encoding`, although its
    /// method carries content.
    ///
    /// By the standard such a request has no body, but some clients send one: what follows the head
    /// must not be read as the next request.
    /// Source: RFC 9110, section 8.6; RFC 9112, section 6.3.
    var lacksLength: Bool {
        switch self.method {
        case .GET, .HEAD, .DELETE, .OPTIONS, .TRACE: false
        default: self.length == nil && self.coding == nil
        }
    }
}

extension String {
    /// Without trailing spaces and tabs, which the decoder leaves in header values.
    ///
    /// Source: RFC 9112, section 5.1.
    package var withoutEndSpace: String {
        guard let last = self.utf8.last, last == 0x20 || last == 0x09 else { return self }
        var value = self[...]
        while let last = value.utf8.last, last == 0x20 || last == 0x09 { value.removeLast() }
        return String(value)
    }
}
