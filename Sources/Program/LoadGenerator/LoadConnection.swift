import Wire

/// An HTTP response.
struct LoadResponse {
    var status = 0
    /// The `Content-Length` header.
    var contentLength: UInt64?
    /// Received bytes of the body.
    var bodyBytes: UInt64 = 0
    /// CRC-32C of the body with ``LoadConnection/Use/check``.
    var checksum: UInt32 = 0
    /// The body with ``LoadConnection/Use/keep``, and of errors.
    var body: [UInt8] = []

    var text: String { String(decoding: self.body, as: UTF8.self) }
}

/// A persistent HTTP/1.1 connection without pipelining.
struct LoadConnection {
    /// What to do with the body of a response.
    enum Use {
        /// Count its bytes.
        case skip
        /// Compute its checksum.
        case check
        /// Return it.
        case keep
    }

    /// Longest part of a body that is returned.
    private static let keptBytesMax = 16 << 20
    /// Bodies up to this size are sent in one write with their head.
    private static let joinedBytesMax: UInt64 = 64 << 10
    /// Longest time without progress, in seconds.
    private static let idleTimeout = 120

    private let origin: LoadOrigin
    private var socket: Socket?
    private var buffer = ReceiveBuffer()

    init(_ origin: LoadOrigin) { self.origin = origin }

    mutating func open() throws(LoadError) {
        guard self.socket == nil else { return }
        self.socket = try Socket(self.origin, idleTimeout: Self.idleTimeout)
        self.buffer.clear()
    }

    /// Sends a request and reads the response.
    ///
    /// Does not retry on a closed connection: here none is idle for long enough to be closed.
    mutating func exchange(
        _ head: [UInt8],
        _ content: (pool: ContentPool, content: Content)?,
        isHead: Bool = false,
        use: Use
    ) throws(LoadError) -> LoadResponse {
        try self.open()
        guard let socket = self.socket else { throw LoadError("no connection") }
        do throws(LoadError) {
            // A server that refuses a body responds and closes; the response has the reason.
            var refusal: LoadError?
            do throws(LoadError) {
                try Self.send(head, content, to: socket)
            } catch { refusal = error }
            do throws(LoadError) {
                let answer = try self.answer(socket, isHead: isHead, use: use)
                if refusal != nil { self.socket = nil }
                return answer
            } catch { throw refusal ?? error }
        } catch {
            self.socket = nil
            throw error
        }
    }

    private static func send(
        _ head: [UInt8],
        _ content: (pool: ContentPool, content: Content)?,
        to socket: Socket
    ) throws(LoadError) {
        var head = head
        guard let content, content.content.bytes > 0 else {
            return try self.send(head, to: socket)
        }
        if content.content.bytes <= self.joinedBytesMax {
            unsafe content.pool.forEachSlice(of: content.content) { slice in
                unsafe head.append(contentsOf: slice)
            }
            return try self.send(head, to: socket)
        }
        try self.send(head, to: socket)
        try unsafe content.pool.forEachSlice(of: content.content) { slice throws(LoadError) in
            try unsafe socket.send(slice)
        }
    }

    private static func send(_ bytes: [UInt8], to socket: Socket) throws(LoadError) {
        let result = unsafe bytes.withUnsafeBytes { bytes in
            Result { () throws(LoadError) in try unsafe socket.send(bytes) }
        }
        try result.get()
    }

    /// Framing of the body.
    private struct Framing {
        var isChunked = false
        var isLast = false
    }

    private mutating func answer(_ socket: Socket, isHead: Bool, use: Use) throws(LoadError) -> LoadResponse {
        var answer = LoadResponse()
        var framing = Framing()
        repeat {
            answer = LoadResponse()
            framing = Framing()
            try self.head(socket, &answer, &framing)
        } while answer.status == 100
        let use = answer.status >= 300 ? .keep : use
        if !isHead, answer.status != 204, answer.status != 304 {
            try self.body(socket, &answer, &framing, use)
        }
        if framing.isLast { self.socket = nil }
        return answer
    }

    private mutating func head(
        _ socket: Socket,
        _ answer: inout LoadResponse,
        _ framing: inout Framing
    ) throws(LoadError) {
        let line = try self.buffer.line(from: socket)
        let words = line.split(separator: 0x20, maxSplits: 2)
        guard words.count >= 2, line.starts(with: "HTTP/1.".utf8), let status = ASCII.number(words[1]) else {
            throw LoadError("no HTTP: \(String(decoding: line.prefix(80), as: UTF8.self))")
        }
        answer.status = Int(status)
        framing.isLast = line.starts(with: "HTTP/1.0".utf8)
        while true {
            let line = try self.buffer.line(from: socket)
            if line.isEmpty { return }
            guard let colon = line.firstIndex(of: 0x3A) else { continue }
            let name = line[..<colon]
            let value = line[(colon + 1)...].drop { $0 == 0x20 }
            if ASCII.equals(name, "content-length") {
                answer.contentLength = ASCII.number(value)
            } else if ASCII.equals(name, "transfer-encoding") {
                framing.isChunked = ASCII.equals(value, "chunked")
            } else if ASCII.equals(name, "connection") {
                framing.isLast = ASCII.equals(value, "close")
            }
        }
    }

    private mutating func body(
        _ socket: Socket,
        _ answer: inout LoadResponse,
        _ framing: inout Framing,
        _ use: Use
    ) throws(LoadError) {
        var checksum = CRC32C()
        if framing.isChunked {
            while true {
                let line = try self.buffer.line(from: socket)
                guard let count = ASCII.hexadecimal(line.prefix { $0 != 0x3B }) else {
                    throw LoadError("a chunk has no size")
                }
                try self.take(count, socket, &answer, &checksum, use)
                if count == 0 {
                    // Trailers, and the empty line after them.
                    while try self.buffer.line(from: socket).isEmpty == false {}
                    break
                }
                _ = try self.buffer.line(from: socket)
            }
        } else if let count = answer.contentLength {
            try self.take(count, socket, &answer, &checksum, use)
        } else {
            framing.isLast = true
            repeat {
                let count = UInt64(self.buffer.readableBytes)
                try self.take(count, socket, &answer, &checksum, use)
            } while try self.buffer.fill(from: socket)
        }
        answer.checksum = checksum.value
    }

    /// Receives exactly `count` bytes of a body.
    private mutating func take(
        _ count: UInt64,
        _ socket: Socket,
        _ answer: inout LoadResponse,
        _ checksum: inout CRC32C,
        _ use: Use
    ) throws(LoadError) {
        var rest = count
        while rest > 0 {
            if self.buffer.readableBytes == 0 {
                guard try self.buffer.fill(from: socket) else {
                    throw LoadError("the body ended early")
                }
            }
            let taken = unsafe self.buffer.take(rest) { bytes in
                switch use {
                case .skip: break
                case .check: unsafe checksum.update(bytes)
                case .keep:
                    if answer.body.count < Self.keptBytesMax {
                        unsafe answer.body.append(contentsOf: bytes)
                    }
                }
            }
            answer.bodyBytes += UInt64(taken)
            rest -= UInt64(taken)
        }
    }
}

/// Parses header names and numbers without strings.
enum ASCII {
    /// Case-insensitive comparison; `text` is in lower case.
    static func equals(_ bytes: ArraySlice<UInt8>, _ text: StaticString) -> Bool {
        guard bytes.count == text.utf8CodeUnitCount else { return false }
        return text.withUTF8Buffer { unsafe zip(bytes, $0).allSatisfy { $0 | 0x20 == $1 } }
    }

    static func number(_ digits: ArraySlice<UInt8>) -> UInt64? {
        guard (1...18).contains(digits.count) else { return nil }
        var number: UInt64 = 0
        for digit in digits {
            guard (0x30...0x39).contains(digit) else { return nil }
            number = number * 10 + UInt64(digit - 0x30)
        }
        return number
    }

    static func hexadecimal(_ digits: ArraySlice<UInt8>) -> UInt64? {
        guard (1...15).contains(digits.count) else { return nil }
        return UInt64(String(decoding: digits, as: UTF8.self), radix: 16)
    }
}
