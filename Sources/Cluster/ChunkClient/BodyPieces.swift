import NIOCore
import ObjectStore

/// Gathers the buffers of a body into pieces of a given size.
struct BodyPieces {
    private let body: any BodySource
    /// The rest of a buffer that did not fit into the last piece.
    private var rest: ByteBuffer?
    private var isAtEnd = false

    init(_ body: any BodySource) { self.body = body }

    /// The next piece: `count` bytes, fewer only at the end of the body.
    ///
    /// `start` becomes the beginning of the piece.
    mutating func next(upTo count: Int, after start: ByteBuffer? = nil) async throws -> ByteBuffer {
        var piece = start ?? ByteBuffer()
        while piece.readableBytes < count, !self.isAtEnd {
            guard var buffer = try await self.nextBuffer() else {
                self.isAtEnd = true
                break
            }
            let wanted = min(count - piece.readableBytes, buffer.readableBytes)
            guard let slice = buffer.readSlice(length: wanted) else { break }
            if buffer.readableBytes > 0 { self.rest = buffer }
            if piece.readableBytes == 0 {
                // A chunk is gathered in one allocation, not in doublings.
                piece = wanted < count ? Self.copy(slice, capacity: count) : slice
            } else {
                var slice = slice
                piece.writeBuffer(&slice)
            }
        }
        return piece
    }

    private static func copy(_ start: ByteBuffer, capacity: Int) -> ByteBuffer {
        var copy = ByteBuffer()
        copy.reserveCapacity(capacity)
        copy.writeImmutableBuffer(start)
        return copy
    }

    private mutating func nextBuffer() async throws -> ByteBuffer? {
        if let rest = self.rest {
            self.rest = nil
            return rest
        }
        return try await self.body.next()
    }
}
