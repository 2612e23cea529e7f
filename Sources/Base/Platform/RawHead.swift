package import NIOCore

/// Keeps the bytes of an HTTP head until NIO has decoded it, to recover header values in Latin-1.
///
/// `fetch` and Python send `é` as the one byte E9, for which NIO's decoder has only U+FFFD. This handler stands before
/// that decoder. The handler behind it calls ``values(restoring:)`` for each head, and ``messageDidEnd()`` at each end.
/// It also percent-encodes a path in raw UTF-8, as some clients send it, which that decoder refuses.
///
/// Source: RFC 9110, section 5.5.
package final class RawHead: ChannelInboundHandler {
    package typealias InboundIn = ByteBuffer
    package typealias InboundOut = ByteBuffer

    private let bytesMax: Int
    /// The reads of a head that is not complete yet.
    private var earlier: [UInt8] = []
    /// The read that is being decoded.
    private var present: ByteBuffer?
    private var expectsHead = true

    /// `bytesMax` is the longest head.
    package init(bytesMax: Int) { self.bytesMax = bytesMax }

    package func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var bytes = Self.unwrapInboundIn(data)
        if self.expectsHead, self.earlier.isEmpty { self.encodeTarget(in: &bytes) }
        self.present = bytes
        context.fireChannelRead(Self.wrapInboundOut(bytes))
        if self.expectsHead, let present = self.present, self.earlier.count < self.bytesMax {
            self.earlier += present.readableBytesView.prefix(self.bytesMax)
        }
        self.present = nil
    }

    /// Percent-encodes the bytes beyond ASCII in a request line at the start of `buffer`.
    private func encodeTarget(in buffer: inout ByteBuffer) {
        let line = buffer.readableBytesView.prefix(self.bytesMax).prefix { $0 != UInt8(ascii: "\n") }
        guard line.contains(where: { $0 >= 0x80 }),
            line.drop(while: { (0x41...0x5A).contains($0) }).starts(with: " /".utf8)
        else { return }
        var encoded = ByteBuffer(
            bytes: line.flatMap { $0 < 0x80 ? [$0] : Array("%\(String($0, radix: 16, uppercase: true))".utf8) }
        )
        encoded.writeBytes(buffer.readableBytesView[line.endIndex...])
        buffer = encoded
    }

    /// What follows is a head; if it begins in the read that has ended the message, its bytes there are lost.
    package func messageDidEnd() {
        self.expectsHead = true
        self.present = nil
    }

    /// The fields of the head that was just decoded, with Latin-1 as text; nil if they are right as they are.
    package func values(restoring fields: some Collection<(name: String, value: String)>) -> [(String, String)]? {
        let earlier = self.earlier
        (self.earlier, self.expectsHead) = ([], false)
        // The first byte of U+FFFD.
        guard fields.contains(where: { $0.value.utf8.contains(0xEF) }) else { return nil }
        let head = earlier + (self.present?.readableBytesView.prefix(self.bytesMax).map(\.self) ?? [])
        // The lines by what the decoder makes of them; as bytes, since strings compare slowly beyond ASCII.
        var texts: [[UInt8]: String] = [:]
        for line in head.split(separator: UInt8(ascii: "\n")).prefix(fields.count + 2) {
            guard let colon = line.firstIndex(of: UInt8(ascii: ":")) else { continue }
            var value = line[(colon + 1)...].drop { $0 <= 0x20 }
            while value.last.map({ $0 <= 0x20 }) == true { value.removeLast() }
            guard String(validating: value, as: UTF8.self) == nil else { continue }
            let decoded = Array(line[...colon]) + String(decoding: value, as: UTF8.self).utf8
            texts[decoded] = String(String.UnicodeScalarView(value.map(Unicode.Scalar.init)))
        }
        return fields.map { ($0.name, texts[Array("\($0.name):\($0.value)".utf8)] ?? $0.value) }
    }
}
