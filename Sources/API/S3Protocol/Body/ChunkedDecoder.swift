import Cryptography
import StoreModel

/// Decoder of `aws-chunked` bodies, which also verifies their signatures.
///
/// Content is returned before its chunk's signature is verified: a store must commit nothing before ``finish()`` has
/// returned.
///
///     hex-size[;chunk-signature=…] CRLF content CRLF    as often as needed
///     0[;chunk-signature=…] CRLF                        the last chunk
///     name:value CRLF                                   the trailers, if any
///     x-amz-trailer-signature:… CRLF                    if trailers are signed
///     CRLF
///
/// Lenient like S3: accepts a missing last empty line or additional ones, spaces around `;` and `=`, and several
/// trailers with one name, of which the last counts.
///
/// Source: S3, "Signature calculations for the Authorization header: transferring payload in multiple chunks", and
/// "including trailing headers"; OpenStack Swift, `test_input_errors.py`.
package struct ChunkedDecoder: Sendable {
    /// Longest line, in bytes.
    static let lineBytes = 1_024
    /// Maximum number of lines after the last chunk.
    static let trailersMax = 8

    /// The result of one call.
    package struct Step: Hashable, Sendable {
        /// Bytes of input that were consumed; at least one.
        package let consumed: Int
        /// The content within the input, if any.
        package let content: Range<Int>?
    }

    enum State: Hashable {
        case chunkLine
        case content(left: UInt64)
        /// Between content and its CRLF.
        case contentEnd
        case trailers
        case ended
    }

    /// Complete once ``finish()`` has returned.
    package private(set) var trailers: [HeaderField] = []
    private(set) var state = State.chunkLine
    private let decodedBytes: UInt64
    private let isSigned: Bool
    private let hasSignedTrailer: Bool
    private let announced: [String]
    /// Nil where nothing is signed.
    private var chain: ChunkSignatures?
    private var line: [UInt8] = []
    private var lines = 0
    private var received: UInt64 = 0
    private var hash = Digest(.sha256)
    private var chunkSignature: [UInt8] = []
    private var signedLines: [UInt8] = []
    private var isTrailerVerified = false
    /// Bytes of empty lines after the end.
    private var bytesBehind = 0

    /// `decodedBytes` is the value of `x-amz-decoded-content-length`, `trailers` that of `x-amz-trailer`.
    package init(_ verified: VerifiedSignature, decodedBytes: UInt64, trailers: [String]) {
        self.decodedBytes = decodedBytes
        self.announced = trailers.map { $0.lowercased() }
        switch verified.payload {
        case .signedChunks(let trailer):
            self.chain = verified.chain
            self.isSigned = true
            self.hasSignedTrailer = trailer
        case .unsignedChunks:
            self.isSigned = false
            self.hasSignedTrailer = false
        case .sha256, .unsigned:
            preconditionFailure("The body is not chunked: \(verified.payload).")
        }
    }

    /// For the body of an anonymous request.
    package init(unsignedBytes: UInt64, trailers: [String]) {
        self.decodedBytes = unsignedBytes
        self.announced = trailers.map { $0.lowercased() }
        self.chain = nil
        self.isSigned = false
        self.hasSignedTrailer = false
    }

    /// Decodes the beginning of `bytes`, which must not be empty.
    package mutating func decode(_ bytes: UnsafeRawBufferPointer) throws(S3Error) -> Step {
        unsafe precondition(!bytes.isEmpty, "The input is not empty.")
        switch self.state {
        case .content(let left):
            let count = Int(min(left, UInt64(bytes.count)))
            if self.isSigned {
                unsafe self.hash.update(.init(rebasing: bytes[..<count]))
            }
            self.state = left == UInt64(count) ? .contentEnd : .content(left: left - UInt64(count))
            return Step(consumed: count, content: 0..<count)
        case .chunkLine, .contentEnd, .trailers:
            let end = unsafe bytes.firstIndex(of: 0x0A)
            let count = end.map { $0 + 1 } ?? bytes.count
            guard self.line.count + count <= Self.lineBytes else {
                throw Self.malformed("a line is too long")
            }
            unsafe self.line.append(contentsOf: bytes[..<count])
            if end != nil { try self.endLine() }
            return Step(consumed: count, content: nil)
        case .ended:
            self.bytesBehind += bytes.count
            let isEmpty = unsafe bytes.allSatisfy { $0 == 0x0D || $0 == 0x0A }
            guard isEmpty, self.bytesBehind <= Self.lineBytes else {
                throw Self.malformed("there is more after its end")
            }
            return Step(consumed: bytes.count, content: nil)
        }
    }

    /// Call when the input has ended.
    ///
    /// - Throws: `IncompleteBody`, or `MalformedTrailerError` if an announced trailer is missing.
    package func finish() throws(S3Error) {
        guard self.hasEnd, self.received == self.decodedBytes else {
            throw S3Error(.incompleteBody)
        }
        guard self.announced.allSatisfy({ self.trailers.first($0) != nil }) else {
            throw S3Error(.malformedTrailer)
        }
    }

    /// Whether the body is complete, except possibly for the last empty line.
    private var hasEnd: Bool {
        if self.state == .ended { return true }
        let isVerified = !self.hasSignedTrailer || self.isTrailerVerified
        return self.state == .trailers && self.line.isEmpty && isVerified
    }

    private mutating func endLine() throws(S3Error) {
        while self.line.last == 0x0A || self.line.last == 0x0D { self.line.removeLast() }
        defer { self.line.removeAll(keepingCapacity: true) }
        switch self.state {
        case .chunkLine: try self.beginChunk()
        case .contentEnd:
            guard self.line.isEmpty else { throw Self.malformed("a chunk is longer than it says") }
            try self.checkChunk()
            self.state = .chunkLine
        case .trailers: try self.takeTrailer()
        case .content, .ended: preconditionFailure("No line in \(self.state).")
        }
    }

    private mutating func beginChunk() throws(S3Error) {
        let parts = self.line.split(separator: 0x3B, maxSplits: 1, omittingEmptySubsequences: false)
        let size = String(decoding: parts[0], as: UTF8.self).trimmed { $0 == " " }
        guard (1...16).contains(size.utf8.count), size.utf8.allSatisfy({ $0 != 0x2B && $0 != 0x2D }),
            let count = UInt64(size, radix: 16)
        else { throw Self.malformed("a chunk has no size") }
        if self.isSigned {
            let sides = (parts.count == 2 ? parts[1] : []).split(
                separator: 0x3D,
                maxSplits: 1,
                omittingEmptySubsequences: false
            ).map { String(decoding: $0, as: UTF8.self).trimmed { $0 == " " } }
            guard sides.count == 2, sides[0] == "chunk-signature", let signature = Hexadecimal.bytes(sides[1]) else {
                throw Self.malformed("a chunk has no signature")
            }
            self.chunkSignature = signature
        }
        guard count <= self.decodedBytes - self.received else {
            throw Self.malformed("it is longer than x-amz-decoded-content-length says")
        }
        self.received += count
        if count > 0 {
            self.state = .content(left: count)
        } else {
            try self.checkChunk()
            self.state = .trailers
        }
    }

    private mutating func checkChunk() throws(S3Error) {
        guard self.isSigned else { return }
        let digest = self.hash.finalize()
        self.hash = Digest(.sha256)
        guard self.chain?.accept(self.chunkSignature, chunk: digest) == true else {
            throw S3Error(.signatureDoesNotMatch)
        }
    }

    private mutating func takeTrailer() throws(S3Error) {
        self.lines += 1
        guard self.lines <= Self.trailersMax else { throw S3Error(.malformedTrailer) }
        guard !self.line.isEmpty else {
            // Some clients send an empty line between the trailers and their signature.
            if !self.hasSignedTrailer || self.isTrailerVerified { self.state = .ended }
            return
        }
        guard let text = String(validating: self.line, as: UTF8.self), let colon = text.firstIndex(of: ":") else {
            throw S3Error(.malformedTrailer)
        }
        let value = text[text.index(after: colon)...]
        let field = HeaderField(String(text[..<colon]), value.drop { $0 == " " }.description)
        if self.hasSignedTrailer, field.name == "x-amz-trailer-signature" {
            guard !self.isTrailerVerified, let signature = Hexadecimal.bytes(field.value),
                self.chain?.accept(signature, trailer: self.signedLines) == true
            else { throw S3Error(.signatureDoesNotMatch) }
            self.isTrailerVerified = true
            return
        }
        guard !self.isTrailerVerified, self.announced.contains(field.name) else {
            throw S3Error(.malformedTrailer)
        }
        self.signedLines += Array("\(field.name):\(field.value)\n".utf8)
        self.trailers.removeAll { $0.name == field.name }
        self.trailers.append(field)
    }

    private static func malformed(_ why: String) -> S3Error {
        S3Error(.invalidRequest, "The aws-chunked body is not well-formed: \(why).")
    }
}
