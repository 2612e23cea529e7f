import Cryptography
import NIOCore
import ObjectStore
import S3Client
import Salvage

/// Reads the parts of a salvaged object twice, for their digests and for their requests.
///
/// A body can only be read from its start. So parts in ascending order continue one body, and a retry opens another.
final class PartReader {
    /// A position in one body.
    actor Cursor {
        private let body: any BodySource
        private var rest = ByteBuffer()
        private var offset: UInt64 = 0

        fileprivate init(_ body: any BodySource) { self.body = body }

        /// The next bytes below the offset `end`; nil if there are none.
        func next(before end: UInt64) async throws -> ByteBuffer? {
            guard self.offset < end else { return nil }
            if self.rest.readableBytes == 0 { self.rest = try await self.body.next() ?? ByteBuffer() }
            let count = min(end - self.offset, UInt64(self.rest.readableBytes))
            guard count > 0 else { throw MissingContent() }
            self.offset += count
            return self.rest.readSlice(length: Int(count))
        }
    }

    /// A cursor, and the end of the range for which it was last handed out.
    private typealias Pass = (cursor: Cursor, end: UInt64)

    private let open: () -> any BodySource
    private var digests: Pass?
    private var requests: Pass?

    init(_ open: @escaping () -> any BodySource) { self.open = open }

    func md5(of range: Range<UInt64>) async throws -> [UInt8] {
        let cursor = try await self.cursor(at: range.lowerBound, after: self.digests)
        self.digests = (cursor, range.upperBound)
        return try await Digest.md5 { try await cursor.next(before: range.upperBound) }
    }

    /// A cursor at the start of `range`.
    func cursor(for range: Range<UInt64>) async throws -> Cursor {
        let cursor = try await self.cursor(at: range.lowerBound, after: self.requests)
        self.requests = (cursor, range.upperBound)
        return cursor
    }

    private func cursor(at start: UInt64, after pass: Pass?) async throws -> Cursor {
        let cursor = if let pass, pass.end == start { pass.cursor } else { Cursor(self.open()) }
        while try await cursor.next(before: start) != nil {}
        return cursor
    }
}
