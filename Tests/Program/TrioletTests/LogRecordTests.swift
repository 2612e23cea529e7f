import Dispatch
import Foundation
import Logging
import Runtime
import S3Protocol
import Synchronization
import TestSupport
import Testing

@testable import NodeProcess
@testable import triolet

struct LogRecordTests {
    private func lines(
        _ format: LineLogHandler.Format,
        provider: Logger.MetadataProvider? = nil,
        _ log: (Logger) -> Void
    ) -> [String] {
        let lines = WrittenLines()
        let output = LogOutput(write: lines.take)
        log(
            Logger(label: "triolet.peering") { label in
                LineLogHandler(
                    label: label,
                    node: "n1",
                    format: format,
                    level: .info,
                    output: output,
                    metadataProvider: provider
                )
            }
        )
        output.flush()
        return lines.all
    }

    @Test("An event is one line of JSON with its metadata as fields")
    func json() throws {
        let lines = self.lines(.json) { logger in
            logger.debug("not wanted")
            logger.info("copy committed", metadata: ["bytes_in": "42", "bucket": "a\"b\n\u{1B}[31m", "code": "007"])
        }
        #expect(lines.count == 1)
        let line = try #require(lines.first)
        #expect(!line.contains("\n"))
        #expect(!line.contains("\u{1B}"))
        let object = try JSONSerialization.jsonObject(with: Data(line.utf8)) as? [String: Any]
        let fields = try #require(object)
        #expect(fields["msg"] as? String == "copy committed")
        #expect(fields["level"] as? String == "info")
        #expect(fields["node"] as? String == "n1")
        #expect(fields["component"] as? String == "peering")
        #expect(fields["bytes_in"] as? Int == 42)
        #expect(fields["code"] as? String == "007")
        #expect(fields["bucket"] as? String == "a\"b\n\u{1B}[31m")
        let timestamp = try #require(fields["ts"] as? String)
        #expect(timestamp.wholeMatch(of: #/\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z/#) != nil)
    }

    @Test("Clients cannot inject lines or escape sequences into console output")
    func console() throws {
        let lines = self.lines(.console) { logger in
            logger.warning("refused", metadata: ["key": "x\n12:00 info fake\u{1B}[2J"])
        }
        let line = try #require(lines.first)
        #expect(line.contains("warning peering     refused  key=x?12:00 info fake?[2J"))
    }

    @Test("Metadata of an event takes precedence over that of its logger")
    func metadata() throws {
        let lines = self.lines(.json) { logger in
            var logger = logger
            logger[metadataKey: "request_id"] = "1"
            logger[metadataKey: "op"] = "get"
            logger.error("failed", metadata: ["op": "put"])
        }
        #expect(lines.first?.contains("\"op\":\"put\",\"request_id\":1") == true)
    }

    @Test("The line of a request has the common fields; its texts are never numbers")
    func request() throws {
        let lines = WrittenLines()
        let output = LogOutput(write: lines.take)
        let log = JSONRequestLog(node: "n1", output: output)
        var line = log.beginLine()
        line.add("bucket", text: "42")
        line.add("bytes_in", number: .max)
        line.add("key", text: "a\"b\n")
        line.add("op", text: "")
        log.write(line)
        output.flush()
        let expected =
            #"Z","level":"info","msg":"request","node":"n1","component":"s3","#
            + #""bucket":"42","bytes_in":18446744073709551615,"key":"a\"b\n"}"#
        #expect(lines.all.map { $0.hasSuffix(expected) } == [true])
    }

    @Test("Lines of a request have its id as a string")
    func requestID() throws {
        let provider = Logger.MetadataProvider { ["request_id": "1234567890123456"] }
        let lines = self.lines(.json, provider: provider) { logger in
            logger.info("chunk read")
            let context = RequestContext(id: 0x1234_5678_9012_3456)
            logger.info("slow request", metadata: ["request_id": .stringConvertible(context)])
        }
        try #require(lines.count == 2)
        #expect(lines[0].contains(#""request_id":"1234567890123456""#))
        #expect(lines[1].contains(#""request_id":"1234567890123456""#))
    }
}

@Suite(.timers)
struct LogOutputTests {
    private static func line(_ text: String) -> [UInt8] { Array("\(text)\n".utf8) }

    @Test("Lines are buffered and written together, in order")
    func together() {
        let (lines, isOver) = (WrittenLines(), DispatchSemaphore(value: 0))
        let output = LogOutput(pause: { isOver.wait() }, write: lines.take)
        for number in 0..<100 { output.add(Self.line("\(number)"), isUrgent: false) }
        #expect(lines.writes == 0)
        isOver.signal()
        lines.wait(for: 100)
        #expect(lines.writes == 1)
        #expect(lines.all == (0..<100).map { "\($0)" })
    }

    @Test("An urgent line is written at once, after the buffered ones")
    func urgent() {
        let (lines, isOver) = (WrittenLines(), DispatchSemaphore(value: 0))
        let output = LogOutput(pause: { isOver.wait() }, write: lines.take)
        output.add(Self.line("request"), isUrgent: false)
        output.add(Self.line("warning"), isUrgent: true)
        #expect(lines.all == ["request", "warning"])
        #expect(lines.writes == 1)
        isOver.signal()
    }

    @Test("A full buffer is written at once, without loss")
    func bound() {
        let (lines, isOver) = (WrittenLines(), DispatchSemaphore(value: 0))
        let output = LogOutput(pause: { isOver.wait() }, write: lines.take)
        let text = String(repeating: "x", count: 1_023)
        let fitting = LogOutput.bufferBytesMax / 1_024
        for _ in 0..<(fitting - 1) { output.add(Self.line(text), isUrgent: false) }
        #expect(lines.writes == 0)
        output.add(Self.line(text), isUrgent: false)
        #expect(lines.all.count == fitting)
        isOver.signal()
    }
}

/// Lines written to a log output.
private final class WrittenLines: Sendable {
    private struct State {
        var bytes: [UInt8] = []
        var writes = 0
    }

    private let state = Mutex(State())

    var take: @Sendable ([UInt8]) -> Void {
        { bytes in
            self.state.withLock { state in
                state.bytes += bytes
                state.writes += 1
            }
        }
    }

    var writes: Int { self.state.withLock { $0.writes } }

    var all: [String] {
        self.state.withLock { $0.bytes }.split(separator: UInt8(ascii: "\n")).map {
            String(decoding: $0, as: UTF8.self)
        }
    }

    func wait(for count: Int) { while self.all.count < count { usleep(1_000) } }
}
