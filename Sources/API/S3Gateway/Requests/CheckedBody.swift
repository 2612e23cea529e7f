package import NIOCore
import ObjectStore
import S3Protocol
package import StoreModel
import Synchronization

/// The body of a request, verified against its signature, its length and its checksums.
///
/// Verification completes before ``next()`` returns nil: a store that commits only then commits what the client sent.
/// Not an actor: each call of one would be queued, and its return, too.
package final class CheckedBody: BodySource {
    private struct Progress {
        var chunks: ChunkedDecoder?
        /// Bytes of a chunked body that are not decoded yet.
        var pending = ByteBuffer()
        var digests: BodyDigests
        var received: UInt64 = 0
        var isDone = false
        var verifiedAtEnd: [Checksum] = []

        /// Decodes pending bytes up to the next content; nil if they have none.
        mutating func decodeContent() throws -> ByteBuffer? {
            while self.pending.readableBytes > 0 {
                var piece = self.pending
                let step = try unsafe piece.withUnsafeReadableBytes {
                    try unsafe self.chunks?.decode($0)
                }
                guard let step else { preconditionFailure("The body is chunked.") }
                self.pending.moveReaderIndex(forwardBy: step.consumed)
                guard let range = step.content else { continue }
                piece.moveReaderIndex(forwardBy: range.lowerBound)
                if let content = piece.readSlice(length: range.count) { return content }
            }
            return nil
        }
    }

    /// Content length that the client declared, in bytes; nil if it did not.
    let announcedBytes: UInt64?
    let checks: BodyChecks
    package let sender: String?

    private let raw: any BodySource
    private let isChunked: Bool
    private let bytesMax: UInt64
    private let record: RequestRecord
    /// Nil for the raw body of a form, whose sender is not known yet.
    private let permissions: RequestPermissions?
    /// Never contended: a body has one reader.
    private let progress: Mutex<Progress>

    /// Throws `MissingContentLength` if the request does not declare the length of its body; with `isOptional` the body
    /// is then empty.
    init(
        _ raw: any BodySource,
        _ checks: BodyChecks,
        headers: [HeaderField],
        sender: Principal,
        bytesMax: UInt64,
        isOptional: Bool = false,
        record: RequestRecord,
        permissions: RequestPermissions? = nil
    ) throws(S3Error) {
        let isChunked = sender.payload.isChunked
        let announced = try Self.announced(headers, isChunked: isChunked, isOptional: isOptional)
        if let announced, announced > bytesMax {
            throw Self.tooLarge(announced, bytesMax: bytesMax)
        }
        var chunks: ChunkedDecoder?
        if let announced, isChunked {
            let trailers = BodyChecks.trailerName(headers).map { [$0] } ?? []
            switch sender {
            case .user(let verified, _):
                chunks = ChunkedDecoder(verified, decodedBytes: announced, trailers: trailers)
            case .anonymous:
                chunks = ChunkedDecoder(unsignedBytes: announced, trailers: trailers)
            }
        }
        self.announcedBytes = announced
        self.sender = sender.recordID
        self.checks = checks
        self.raw = raw
        self.bytesMax = bytesMax
        self.record = record
        self.permissions = permissions
        self.isChunked = chunks != nil
        let digests = BodyDigests(checks, payload: sender.payload)
        self.progress = Mutex(Progress(chunks: chunks, digests: digests))
    }

    /// Creates the body of a form's file, whose end the form determines.
    init(file raw: any BodySource, _ checks: BodyChecks, of request: GatewayRequest) {
        self.announcedBytes = nil
        self.sender = request.sender.recordID
        self.checks = checks
        self.raw = raw
        self.bytesMax = Limit.objectBytes
        self.record = request.record
        self.permissions = request.permissions
        self.isChunked = false
        self.progress = Mutex(Progress(digests: BodyDigests(checks, payload: .unsigned)))
    }

    package func next() async throws -> ByteBuffer? {
        if self.progress.withLock({ $0.isDone }) { return nil }
        guard let content = try await self.nextContent() else {
            try self.finish()
            return nil
        }
        try self.progress.withLock { progress in
            progress.received += UInt64(content.readableBytes)
            guard progress.received <= self.bytesMax else {
                throw Self.tooLarge(progress.received, bytesMax: self.bytesMax)
            }
            progress.digests.update(content)
        }
        self.record.update { $0.bytesIn += UInt64(content.readableBytes) }
        try await self.permissions?.checkUpload()
        return content
    }

    private func nextContent() async throws -> ByteBuffer? {
        guard self.isChunked else { return try await self.raw.next() }
        while true {
            let content = try self.progress.withLock { try $0.decodeContent() }
            if let content { return content }
            guard let buffer = try await self.raw.next() else { return nil }
            self.progress.withLock { $0.pending = buffer }
        }
    }

    private func finish() throws {
        self.record.recordBodyEnd()
        try self.progress.withLock { progress in
            progress.isDone = true
            if let chunks = progress.chunks {
                try chunks.finish()
            } else if let announced = self.announcedBytes, announced != progress.received {
                throw S3Error(.incompleteBody)
            }
            let trailers = progress.chunks?.trailers ?? []
            progress.verifiedAtEnd = try progress.digests.check(trailers: trailers)
        }
    }

    package func checksumsAtEnd() async -> [Checksum] {
        self.progress.withLock { $0.verifiedAtEnd }
    }

    private static func tooLarge(_ bytes: UInt64, bytesMax: UInt64) -> S3Error {
        S3Error(
            .entityTooLarge,
            "Your proposed upload exceeds the maximum allowed size (\(bytesMax) bytes).",
            [.init("ProposedSize", String(bytes)), .init("MaxSizeAllowed", String(bytesMax))]
        )
    }

    package func isAbandoned() async -> Bool { await self.raw.isAbandoned() }

    /// The declared length of the content, which S3 requires in advance.
    private static func announced(
        _ headers: [HeaderField],
        isChunked: Bool,
        isOptional: Bool
    ) throws(S3Error) -> UInt64? {
        let name = isChunked ? "x-amz-decoded-content-length" : "content-length"
        guard let text = headers.first(name) else {
            // Without both headers there is no body.
            if isOptional, !isChunked, headers.first("transfer-encoding") == nil { return 0 }
            throw S3Error(.missingContentLength)
        }
        guard let bytes = UInt64(text) else {
            throw .invalidArgument("Invalid \(name) (valid: a number of bytes).", name, text)
        }
        return bytes
    }
}
