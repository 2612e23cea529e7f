import NIOCore
import ObjectStore

/// Gathers the buffers of a body into pieces of a given size.
struct BodyPieces {
    private let body: any BodySource
    /// Bytes that were read and belong to no piece yet, the next ones last; at most two buffers.
    private var unread: [ByteBuffer] = []
    private var isAtEnd = false

    init(_ body: any BodySource) { self.body = body }

    var sender: String? { self.body.sender }

    /// The next piece: `count` bytes, fewer only at the end of the body.
    ///
    /// `start` becomes the beginning of the piece.
    mutating func next(upTo count: Int, after start: ByteBuffer? = nil) async throws -> ByteBuffer {
        var piece = start ?? ByteBuffer()
        while piece.readableBytes < count, let next = try await self.nextBuffer() {
            var buffer = next
            let wanted = min(count - piece.readableBytes, buffer.readableBytes)
            guard let slice = buffer.readSlice(length: wanted) else { break }
            if buffer.readableBytes > 0 { self.unread.append(buffer) }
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

    /// Makes the last piece the beginning of the next ones.
    mutating func putBack(_ piece: ByteBuffer) { self.unread.append(piece) }

    private mutating func nextBuffer() async throws -> ByteBuffer? {
        if let buffer = self.unread.popLast() { return buffer }
        guard !self.isAtEnd else { return nil }
        let buffer = try await self.body.next()
        self.isAtEnd = buffer == nil
        return buffer
    }
}
