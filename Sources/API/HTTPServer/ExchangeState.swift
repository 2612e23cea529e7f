package import NIOHTTP1

/// Progress of one request and its response.
struct ExchangeState {
    enum Response {
        case none
        /// The head was written.
        case begun
        case ended
    }

    var keepsAlive = false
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

    init(_ head: borrowing HTTPRequestHead) {
        self.isHead = head.method.isHead
        self.version = head.version == .http1_0 ? .http1_0 : .http1_1
        let framing = RequestFraming(head)
        self.hasUnclearLength = framing.hasUnclearLength
        self.isDelimited = !self.hasUnclearLength && !framing.lacksLength
        // After an upgrade the decoder reads no further request.
        let isUpgrade = head.method.isConnect || framing.hasUpgrade
        self.keepsAlive = head.isKeepAlive && !isUpgrade && self.isDelimited
        self.requestEnded = false
        self.remainingBytes = framing.hasCoding ? nil : framing.length
        // For an empty body too: botocore takes a response without a preceding 100 for a rejection, and then misreads
        // the next response on the same connection.
        if framing.hasExpectation, self.version != .http1_0 {
            let expected = head.headers[canonicalForm: "expect"]
            self.expectsContinue = expected.contains { $0.lowercased() == "100-continue" }
        }
    }

    mutating func didReceive(_ bytes: Int) {
        guard let remaining = self.remainingBytes else { return }
        self.remainingBytes = remaining - min(UInt64(bytes), remaining)
    }
}

extension HTTPRequestHead {
    /// Whether the body's length is given twice or in an unknown coding, as in request smuggling.
    ///
    /// The decoder rejects most of these. A proxy in front of this server may interpret any of them differently, and
    /// the two would disagree about where the next request begins.
    /// Source: RFC 9112, sections 6.1 and 6.3.
    package var hasUnclearLength: Bool { RequestFraming(self).hasUnclearLength }
}

/// The framing headers of a request, found in one pass.
private struct RequestFraming {
    /// Whether requests of the method have content.
    private let carriesContent: Bool
    private let version: HTTPVersion
    private var hasLength = false
    /// The first `Content-Length`; 0 without a valid one.
    private(set) var length: UInt64 = 0
    private var codingCount = 0
    /// Whether the last `Transfer-Encoding` is `chunked`.
    private var isChunked = false
    private(set) var hasUpgrade = false
    private(set) var hasExpectation = false

    init(_ head: borrowing HTTPRequestHead) {
        self.carriesContent =
            switch head.method {
            case .GET, .HEAD, .DELETE, .OPTIONS, .TRACE: false
            default: true
            }
        self.version = head.version
        for (name, value) in head.headers {
            switch FramingHeader(name) {
            case .contentLength:
                if !self.hasLength { self.length = UInt64(value.withoutEndSpace) ?? 0 }
                self.hasLength = true
            case .transferEncoding:
                self.isChunked = value.withoutEndSpace.lowercased() == "chunked"
                self.codingCount += 1
            case .upgrade: self.hasUpgrade = true
            case .expect: self.hasExpectation = true
            case .connection, nil: break
            }
        }
    }

    var hasCoding: Bool { self.codingCount > 0 }

    var hasUnclearLength: Bool {
        guard self.hasCoding else { return false }
        return self.codingCount > 1 || !self.isChunked || self.version == .http1_0 || self.hasLength
    }

    /// Whether the request has neither `Content-Length` nor `Transfer-Encoding`, although its method carries content.
    ///
    /// By the standard such a request has no body, but some clients send one: what follows the head must not be read as
    /// the next request.
    /// Source: RFC 9110, section 8.6; RFC 9112, section 6.3.
    var lacksLength: Bool { self.carriesContent && !self.hasLength && !self.hasCoding }
}

extension String {
    /// Without trailing spaces and tabs, which the decoder leaves in header values.
    ///
    /// Source: RFC 9112, section 5.1.
    package var withoutEndSpace: String {
        guard self.hasEndSpace else { return self }
        var value = self.utf8[...]
        while let last = value.last, last == 0x20 || last == 0x09 { value.removeLast() }
        return String(decoding: value, as: UTF8.self)
    }

    /// Whether ``withoutEndSpace`` differs.
    package var hasEndSpace: Bool { self.utf8.last == 0x20 || self.utf8.last == 0x09 }
}
