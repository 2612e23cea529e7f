package import NIOCore
import ObjectStore
import S3Protocol

/// Reads a POST form: first its fields, then, as a body source, the bytes of its file.
///
/// The end of the file is reported only after the complete request has arrived. An actor for the same reason as
/// ``CheckedBody``.
package actor FormReader: BodySource {
    private let raw: any BodySource
    private var decoder: FormDecoder
    private var pending = ByteBuffer()
    private var sizes: ClosedRange<UInt64> = 0...UInt64.max
    private var received: UInt64 = 0

    init(_ raw: any BodySource, contentType: String) throws(S3Error) {
        self.raw = raw
        self.decoder = try FormDecoder(contentType: contentType)
    }

    /// Reads the fields up to the file.
    func fields() async throws(S3Error) -> (fields: [HeaderField], filename: String?) {
        do {
            while !self.decoder.hasFile {
                guard !self.decoder.hasEnded else {
                    throw S3Error.invalidArgument("POST requires exactly one file upload per request.", "file", "0")
                }
                _ = try await self.step()
            }
        } catch {
            throw S3Error(bodyFailure: error)
        }
        return (self.decoder.fields, self.decoder.filename)
    }

    /// Sets the valid sizes of the file, in bytes.
    func require(_ sizes: ClosedRange<UInt64>) { self.sizes = sizes }

    package func next() async throws -> ByteBuffer? {
        while !self.decoder.hasEnded {
            guard let content = try await self.step() else { continue }
            self.received += UInt64(content.readableBytes)
            guard self.received <= self.sizes.upperBound else {
                throw self.wrongSize(.entityTooLarge, name: "MaxSizeAllowed", limit: self.sizes.upperBound)
            }
            return content
        }
        guard self.received >= self.sizes.lowerBound else {
            throw self.wrongSize(.entityTooSmall, name: "MinSizeAllowed", limit: self.sizes.lowerBound)
        }
        // The rest of the form is ignored, but it must arrive.
        while try await self.raw.next() != nil {}
        return nil
    }

    private func wrongSize(_ code: S3Error.Code, name: String, limit: UInt64) -> S3Error {
        S3Error(code, nil, [.init("ProposedSize", String(self.received)), .init(name, String(limit))])
    }

    /// Decodes the next piece; nil if it has no bytes of the file.
    private func step() async throws -> ByteBuffer? {
        if self.pending.readableBytes == 0 {
            guard let buffer = try await self.raw.next() else { throw S3Error(.incompleteBody) }
            self.pending = buffer
        }
        var piece = self.pending
        let step = try unsafe piece.withUnsafeReadableBytes { bytes in
            try unsafe self.decoder.decode(bytes)
        }
        self.pending.moveReaderIndex(forwardBy: step.consumed)
        if step.held > 0 { return ByteBuffer(bytes: self.decoder.delimiter[..<step.held]) }
        guard !step.content.isEmpty else { return nil }
        piece.moveReaderIndex(forwardBy: step.content.lowerBound)
        return piece.readSlice(length: step.content.count)
    }
}
