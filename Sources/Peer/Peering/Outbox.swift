import NIOCore
import Wire

/// Send queue of one connection.
///
/// Control frames go first, and then the first frames of new messages. Messages of about the same length continue one
/// after another: if they took turns, all would arrive late and at once, and the link would be idle while they are
/// processed. Those of different lengths do take turns, one frame each, so that a long body does not delay a short one
/// (no head-of-line blocking).
struct Outbox {
    /// Most control frames in the queue: with more the peer does not read any more.
    static let controlFramesMax = 4_096

    private var control = CircularBuffer<ByteBuffer>()
    private var messages: [UInt64: OutgoingMessage] = [:]
    /// Streams whose first frame has not been sent.
    private var unstarted = CircularBuffer<UInt64>()
    /// The other streams whose message is ready, oldest first, in one queue for each size class.
    private var turns = CircularBuffer<(sizeClass: Int, streams: [UInt64])>()
    private var isPongQueued = false

    var isEmpty: Bool { self.control.isEmpty && self.messages.isEmpty }
    /// Whether there are more control frames than ``controlFramesMax``.
    var isOverfull: Bool { self.control.count > Self.controlFramesMax }

    /// Whether a message of the stream is queued, all or in part.
    func holds(_ stream: UInt64) -> Bool { self.messages[stream] != nil }

    /// - Precondition: no message of the stream waits.
    mutating func add(_ message: OutgoingMessage) {
        precondition(self.messages[message.stream] == nil, "A stream carries one message a way.")
        self.messages[message.stream] = message
        self.unstarted.append(message.stream)
    }

    mutating func add(_ frame: ControlFrame) {
        if frame == .pong {
            // One pong answers all pings before it.
            if self.isPongQueued { return }
            self.isPongQueued = true
        }
        self.control.append(frame.encoded)
    }

    /// - Returns: false if the receiver granted more than there is to send.
    mutating func grant(_ bytes: Int, stream: UInt64) -> Bool {
        guard self.messages[stream]?.grant(bytes) == true else { return false }
        self.takeTurn(stream)
        return true
    }

    /// Removes a message.
    ///
    /// - Returns: false if all of it had been sent.
    mutating func drop(_ stream: UInt64) -> Bool {
        self.messages.removeValue(forKey: stream) != nil
    }

    /// The next frame as buffers to be written one after another, and the stream whose message it ends.
    mutating func next() -> (frame: [ByteBuffer], finished: UInt64?)? {
        if let frame = self.control.popFirst() {
            if self.control.isEmpty { self.isPongQueued = false }
            return ([frame], nil)
        }
        while let stream = self.unstarted.popFirst() ?? self.nextTurn() {
            guard let frame = self.messages[stream]?.nextFrameIfReady() else { continue }
            if self.messages[stream]?.isDone == true {
                self.messages[stream] = nil
                return (frame, stream)
            }
            self.takeTurn(stream)
            return (frame, nil)
        }
        return nil
    }

    /// Removes the oldest stream of the size class whose turn it is.
    private mutating func nextTurn() -> UInt64? {
        guard var turn = self.turns.popFirst() else { return nil }
        let stream = turn.streams.removeFirst()
        if !turn.streams.isEmpty { self.turns.append(turn) }
        return stream
    }

    private mutating func takeTurn(_ stream: UInt64) {
        guard let message = self.messages[stream], message.isReady else { return }
        // The lengths in one class differ by less than a factor of two.
        let sizeClass = message.prefix.contentBytes.leadingZeroBitCount
        guard let index = self.turns.firstIndex(where: { $0.sizeClass == sizeClass }) else {
            return self.turns.append((sizeClass, [stream]))
        }
        guard !self.turns[index].streams.contains(stream) else { return }
        let position = self.turns[index].streams.count { $0 < stream }
        self.turns[index].streams.insert(stream, at: position)
    }
}

extension OutgoingMessage {
    fileprivate mutating func nextFrameIfReady() -> [ByteBuffer]? {
        self.isReady ? self.nextFrame() : nil
    }
}
