import S3Protocol
import TestSupport
import Testing

struct ChunkedDecoderTests {
    /// Decodes `body` in pieces of sizes that `cut` returns; returns the content.
    private func decode(_ decoder: inout ChunkedDecoder, _ body: [UInt8], cut: () -> Int = { 8_192 }) throws -> [UInt8]
    {
        var content: [UInt8] = []
        var start = 0
        while start < body.count {
            var piece = body[start..<min(body.count, start + cut())]
            start = piece.endIndex
            while !piece.isEmpty {
                let step = try unsafe Array(piece).withUnsafeBytes { try unsafe decoder.decode($0) }
                if let range = step.content { content += Array(piece)[range] }
                piece = piece.dropFirst(step.consumed)
            }
        }
        try decoder.finish()
        return content
    }

    private func decoder(_ example: ChunkedExample, bytes: UInt64 = 66_560) throws -> ChunkedDecoder {
        ChunkedDecoder(try example.verified(), decodedBytes: bytes, trailers: example.trailers)
    }

    @Test("Amazon's example is decoded in pieces of any size", arguments: UInt64(0)..<8)
    func example(seed: UInt64) throws {
        var random = SplitMix64(seed: seed)
        for example in [ChunkedExample.signed, .withTrailer] {
            var decoder = try self.decoder(example)
            let content = try self.decode(&decoder, example.body()) {
                seed == 0 ? 1_000_000 : Int.random(in: 1...3_000, using: &random)
            }
            #expect(content == ChunkedExample.content)
            #expect(decoder.trailers.map(\.value) == (example.trailers.isEmpty ? [] : ["sOO8/Q=="]))
        }
    }

    @Test("Any changed or missing byte is detected", arguments: UInt64(0)..<48)
    func damage(seed: UInt64) throws {
        var random = SplitMix64(seed: seed)
        let example = seed % 2 == 0 ? ChunkedExample.signed : .withTrailer
        var body = example.body()
        if seed % 3 == 0 {
            // Without the last empty line the body is complete.
            body.removeLast(Int.random(in: 3..<body.count, using: &random))
        } else {
            // Half of the time outside of the content, which has most of the bytes.
            let index =
                seed % 3 == 1
                ? Int.random(in: 0..<body.count, using: &random)
                : body.count - 1 - Int.random(in: 4..<80, using: &random)
            body[index] ^= UInt8(1) << UInt8.random(in: 0..<4, using: &random)
        }
        var decoder = try self.decoder(example)
        #expect(throws: S3Error.self) { try self.decode(&decoder, body) }
    }

    @Test("The content must have the declared length")
    func length() throws {
        for bytes in [66_559, 66_561, 0, UInt64.max] as [UInt64] {
            var decoder = try self.decoder(.signed, bytes: bytes)
            #expect(throws: S3Error.self) {
                try self.decode(&decoder, ChunkedExample.signed.body())
            }
        }
    }

    private func unsigned(_ body: String, bytes: UInt64 = 5, trailer: String? = nil) throws -> [UInt8] {
        let target = try RequestTarget(parsing: "/b/k")
        let headers = AmazonExample.signer.signed(
            method: "PUT",
            target: target,
            headers: [AmazonExample.host],
            payload: .unsignedChunks,
            at: AmazonExample.time
        )
        let request = SignableRequest(method: "PUT", target: target, headers: headers)
        let claim = try #require(try SignatureClaim.find(in: request))
        var decoder = ChunkedDecoder(
            try claim.verify(request, with: AmazonExample.key, at: AmazonExample.time),
            decodedBytes: bytes,
            trailers: trailer.map { [$0] } ?? []
        )
        return try self.decode(&decoder, Array(body.utf8)) { 3 }
    }

    @Test("Unsigned chunks and trailers have the same format")
    func withoutSignatures() throws {
        let hello = Array("hello".utf8)
        let trailer = "x-amz-checksum-crc32"
        #expect(try self.unsigned("5\r\nhello\r\n0\r\n\r\n") == hello)
        #expect(try self.unsigned("2\r\nhe\r\n3\r\nllo\r\n0\r\n\r\n") == hello)
        #expect(try self.unsigned("5\r\nhello\r\n0\r\n\(trailer):NhCmhg==\r\n\r\n", trailer: trailer) == hello)
        #expect(try self.unsigned("0\r\n\r\n", bytes: 0).isEmpty)
    }

    @Test(
        "A malformed body is rejected",
        arguments: [
            "", "5\r\nhello\r\n", "5\r\nhello\r\n0\r\n\r", "5\r\nhellox\r\n0\r\n\r\n", "x\r\n", "-5\r\nhello",
            "+5\r\nhello\r\n0\r\n\r\n", "\r\n", "6\r\nhello!\r\n0\r\n\r\n", "11111111111111111\r\n",
            "5\r\nhello\r\n0\r\nx-amz-meta-a:b\r\n\r\n", "5\r\nhello\r\n0\r\nrubbish\r\n\r\n",
            "5\r\nhello\r\n0\r\n\r\nmore", "5;" + String(repeating: "a", count: 2_000) + "\r\nhello\r\n0\r\n\r\n",
            "5\r\nhello\r\n0\r\n" + String(repeating: "\r\n", count: 600), "5\r\nhello\r\n0",
        ]
    )
    func malformed(body: String) {
        #expect(throws: S3Error.self) { try self.unsigned(body) }
    }

    @Test(
        "The last empty line is optional, and may be repeated, as in S3",
        arguments: ["", "\r\n", "\r\n\r\n", "\r\n\r\n\r\n"]
    )
    func emptyLines(end: String) throws {
        let hello = Array("hello".utf8)
        let trailer = "x-amz-checksum-crc32"
        let body = "5\r\nhello\r\n0\r\n"
        #expect(try self.unsigned(body + end) == hello)
        let line = "\(trailer): NhCmhg==\r\n"
        #expect(try self.unsigned(body + line + end, trailer: trailer) == hello)
        #expect(throws: S3Error.self) {
            try self.unsigned(body + "\(trailer): NhCmhg==", trailer: trailer)
        }
    }

    @Test("Signed chunks and trailers need no empty line at the end, but every signature")
    func signedEnds() throws {
        for example in [ChunkedExample.signed, .withTrailer] {
            let body = example.body().dropLast(2)
            var decoder = try self.decoder(example)
            #expect(try self.decode(&decoder, Array(body)) == ChunkedExample.content)
            let lines = body.split(separator: 0x0A, omittingEmptySubsequences: false)
            // Without the last line, which has a signature.
            let cut = body.dropLast(lines[lines.count - 2].count + 1)
            decoder = try self.decoder(example)
            #expect(throws: S3Error.self) { try self.decode(&decoder, Array(cut)) }
        }
    }

    @Test("Spaces around the signature of a chunk are ignored")
    func spaces() throws {
        let text = String(decoding: ChunkedExample.signed.body(), as: UTF8.self).replacing(
            ";chunk-signature=",
            with: " ; chunk-signature = "
        )
        var decoder = try self.decoder(.signed)
        #expect(try self.decode(&decoder, Array(text.utf8)) == ChunkedExample.content)
    }

    @Test("Of two trailers with one name the last counts")
    func repeatedTrailer() throws {
        let trailer = "x-amz-checksum-crc32"
        var decoder = ChunkedDecoder(unsignedBytes: 5, trailers: [trailer])
        let body = "5\r\nhello\r\n0\r\n\(trailer):AAAAAA==\r\n\(trailer):NhCmhg==\r\n\r\n"
        #expect(try self.decode(&decoder, Array(body.utf8)) == Array("hello".utf8))
        #expect(decoder.trailers == [HeaderField(trailer, "NhCmhg==")])
    }

    @Test("An announced trailer is required")
    func missingTrailer() {
        let error = #expect(throws: S3Error.self) {
            try self.unsigned("5\r\nhello\r\n0\r\n\r\n", trailer: "x-amz-checksum-crc32")
        }
        #expect(error?.code == .malformedTrailer)
    }
}
