import NIOCore
import NIOHTTP1
import Testing

@testable import HTTPServer

/// HTTP/1 connections without sockets: events, and how the connection reacts.
struct HTTPConnectionStateTests {
    private typealias State = HTTPConnectionState

    /// Seconds after the beginning of a test.
    private static func time(_ seconds: Int64) -> NIODeadline {
        .uptimeNanoseconds(1_000_000_000_000) + .seconds(seconds)
    }

    private static func state(_ limits: HTTPLimits = HTTPLimits()) -> State {
        State(limits: limits, firstByteTimeout: .seconds(5))
    }

    private static func head(
        _ method: HTTPMethod = .GET,
        _ uri: String = "/",
        _ headers: HTTPHeaders = [:],
        version: HTTPVersion = .http1_1
    ) -> HTTPRequestHead {
        HTTPRequestHead(version: version, method: method, uri: uri, headers: headers)
    }

    /// A connection whose task answers a request, of which the head has arrived.
    private static func answering(_ head: HTTPRequestHead, _ limits: HTTPLimits = HTTPLimits()) -> State {
        var state = Self.state(limits)
        _ = state.next(head: true, now: Self.time(0))
        _ = state.receive(.head(head), now: Self.time(0))
        state.exchange = ExchangeState(head)
        return state
    }

    private static func body(_ bytes: Int) -> State.Part {
        .body(ByteBuffer(repeating: 0x61, count: bytes))
    }

    private static func text(_ part: State.Part?) -> String {
        switch part {
        case .head(let head)?: head.uri
        case .body(let buffer)?: "\(buffer.readableBytes) bytes"
        case .end?: "end"
        case .failed(let error)?: "\(error)"
        case nil: "nothing"
        }
    }

    private static func text(_ next: State.Next) -> String {
        switch next {
        case .part(let delivery): Self.text(delivery.part)
        case .wait(let timeout, _): "wait \(timeout.components.seconds) s"
        }
    }

    @Test("Pipelined requests are delivered in order, and at most one is read ahead")
    func pipelining() {
        var state = Self.state()
        #expect(Self.text(state.next(head: true, now: Self.time(0))) == "wait 5 s")
        let first = state.receive(.head(Self.head(.GET, "/1")), now: Self.time(0))
        #expect(Self.text(first?.part) == "/1")
        let end = state.receive(.end, now: Self.time(0))
        #expect(end == nil)
        let afterFirst = state.readCompleted()
        #expect(afterFirst.readsSocket, "The next request is read ahead.")
        for part in [State.Part.head(Self.head(.GET, "/2")), .end] {
            let delivery = state.receive(part, now: Self.time(0))
            #expect(delivery == nil)
        }
        let afterSecond = state.readCompleted()
        #expect(!afterSecond.readsSocket)
        for part in ["end", "/2", "end"] {
            #expect(Self.text(state.next(head: part != "end", now: Self.time(0))) == part)
        }
        #expect(Self.text(state.next(head: true, now: Self.time(0))) == "wait 60 s")
    }

    @Test("A body is read ahead only while few bytes are buffered")
    func readAhead() {
        var limits = HTTPLimits()
        limits.bodyAheadBytes = 10
        var state = Self.answering(Self.head(.PUT, "/", ["content-length": "100"]), limits)
        for _ in 0..<3 { _ = state.receive(Self.body(20), now: Self.time(0)) }
        _ = state.readCompleted()
        let reads = (0..<3).map { _ in state.takeBuffered()?.readsSocket }
        #expect(reads == [false, false, true])
    }

    @Test("An idle connection, an incomplete head and a slow body time out differently")
    func timeouts() {
        var state = Self.state()
        _ = state.next(head: true, now: Self.time(0))
        let idle = state.readTimedOut(at: Self.time(5))
        #expect(idle == .fail(.idle))
        let partial = state.readCompleted()
        #expect(partial.beginsHeader, "Bytes have arrived, but no complete head.")
        let header = state.readTimedOut(at: Self.time(10))
        #expect(header == .fail(.headerTooSlow))

        state = Self.answering(Self.head(.PUT, "/", ["content-length": "100000"]))
        #expect(Self.text(state.next(head: false, now: Self.time(0))) == "wait 30 s")
        _ = state.receive(Self.body(40_000), now: Self.time(10))
        // The 5 s in which the task does not wait do not count.
        #expect(Self.text(state.next(head: false, now: Self.time(15))) == "wait 20 s")
        let fast = state.readTimedOut(at: Self.time(35))
        #expect(fast == .extend(.seconds(30)))
        let slow = state.readTimedOut(at: Self.time(65))
        #expect(slow == .fail(.bodyTooSlow))
    }

    @Test("The response says whether the connection stays open")
    func keepAlive() {
        for (head, connection) in [
            (Self.head(), nil),
            (Self.head(.GET, "/", ["connection": "close"]), "close"),
            (Self.head(version: .http1_0), "close"),
            (Self.head(.GET, "/", ["connection": "keep-alive"], version: .http1_0), "keep-alive"),
            (Self.head(.PUT, "/", ["content-length": "100"]), nil),
            (Self.head(.PUT, "/", ["content-length": "1000000"]), "close"),
            (Self.head(.PUT, "/", ["content-length": "1", "expect": "100-continue"]), "close"),
            (Self.head(.PUT, "/", ["transfer-encoding": "chunked"]), "close"),
            (Self.head(.PUT), "close"),
        ] as [(HTTPRequestHead, String?)] {
            var state = Self.answering(head)
            let header = state.beginResponse()
            #expect(header == connection, "\(head)")
            let (ends, endsAgain) = (state.endResponse(), state.endResponse())
            #expect(ends && !endsAgain)
        }
    }

    @Test("100 Continue is sent once, and not after the response began")
    func expectContinue() {
        let head = Self.head(.PUT, "/", ["content-length": "1", "expect": "100-continue"])
        var state = Self.answering(head)
        let (first, second) = (state.acceptsBody(), state.acceptsBody())
        #expect(first && !second)
        state = Self.answering(head)
        _ = state.beginResponse()
        let late = state.acceptsBody()
        #expect(!late)
    }

    @Test("Graceful shutdown closes an idle connection at once, others after the response")
    func shutdown() {
        var state = Self.state()
        _ = state.next(head: true, now: Self.time(0))
        let isIdle = state.shutDown()
        #expect(isIdle)

        state = Self.answering(Self.head())
        let isIdleMeanwhile = state.shutDown()
        #expect(!isIdleMeanwhile)
        #expect(state.beginResponse() == "close")

        state = Self.state()
        _ = state.shutDown()
        #expect(Self.text(state.next(head: true, now: Self.time(0))) == "stopping")
    }

    @Test("Before closing, the rest of an incomplete request is discarded")
    func closing() {
        var state = Self.answering(Self.head())
        _ = state.receive(.end, now: Self.time(0))
        let complete = state.beginClosing()
        #expect(complete == .afterWrites)

        state = Self.answering(Self.head(.PUT, "/", ["content-length": "100"]))
        let incomplete = state.beginClosing()
        #expect(incomplete == .lingering)
        let discarded = state.receive(Self.body(100), now: Self.time(0))
        #expect(discarded == nil)
        let read = state.readCompleted()
        #expect(read.readsSocket)
        let timeout = state.readTimedOut(at: Self.time(2))
        #expect(timeout == .close)
    }

    @Test("Parts that arrived before an error are delivered first, and only the first error counts")
    func errors() {
        var state = Self.answering(Self.head(.PUT, "/", ["content-length": "100"]))
        _ = state.receive(Self.body(3), now: Self.time(0))
        let waiting = [state.fail(.malformed("x")), state.fail(.closed)]
        #expect(waiting.allSatisfy { $0 == nil }, "The task does not wait.")
        let parts = (0..<2).map { _ in Self.text(state.takeBuffered()?.part) }
        #expect(parts == ["3 bytes", "malformed(\"x\")"])
    }
}
