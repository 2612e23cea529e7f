import NIOCore
import PeerProtocol
import Runtime
import StoreModel
import Wire

/// Messages between nodes: a byte for request or reply, the kind, the length of the head in two bytes, the head, and
/// the body.
///
/// An accepted message has one encoding.
enum MessageTarget {
    static func check(_ bytes: [UInt8]) throws {
        var input = FuzzInput(bytes)
        let isReply = input.flag()
        let kind = input.byte()
        let length = Int(input.number())
        let message = PeerMessage(
            kind: kind,
            epoch: 7,
            head: ByteBuffer(bytes: input.rest.prefix(length)),
            body: ByteBuffer(bytes: input.rest.dropFirst(length))
        )
        if isReply {
            guard let reply = try? PeerReply(message) else { return }
            if case .blocks(let slice) = reply { _ = try? slice.verify() }
            try Self.compare(message, reply.message(epoch: 7))
        } else {
            guard let request = try? PeerRequest(message) else { return }
            if case .writeChunk(_, let chunk, _) = request { _ = try? chunk.verify() }
            try require(request.kind.rawValue == kind, "the kind differs: \(request)")
            try Self.compare(message, request.message(epoch: 7))
        }
    }

    private static func compare(_ message: PeerMessage, _ again: PeerMessage) throws {
        try require(again.kind == message.kind, "the kind differs: \(again.kind)")
        try require(again.head == message.head, "the head differs: kind \(message.kind)")
        try require(again.body == message.body, "the body differs: kind \(message.kind)")
    }
}
