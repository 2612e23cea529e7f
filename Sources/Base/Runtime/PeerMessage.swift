package import NIOCore
import StoreModel

/// One request to a node, or its reply.
///
/// `kind` defines the format of `head` (docs/protocol/messages.md). `body` has stored blocks of chunks and nothing
/// else; it is sent without a copy.
package struct PeerMessage: Sendable {
    /// Longest `head`: the largest register value and its envelope, or a page of rows.
    package static let headBytesMax = 8 << 20
    /// Longest `body`: a chunk as stored, which is never larger than its content, and its block table.
    package static let bodyBytesMax = Limit.chunkBytes + (64 << 10)

    package var kind: UInt8
    /// The epoch of the sender's layout; 0 before the first one.
    package var epoch: UInt64
    package var head: ByteBuffer
    package var body: ByteBuffer
    /// The most bytes that the reply to this request is expected to have; 0 if that is unknown.
    ///
    /// The request then brings the credit for its reply. The receiver's handler does not see this.
    package var expectedReplyBytes = 0

    package init(kind: UInt8, epoch: UInt64, head: ByteBuffer, body: ByteBuffer = ByteBuffer()) {
        self.kind = kind
        self.epoch = epoch
        self.head = head
        self.body = body
    }
}
