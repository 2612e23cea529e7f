import Dispatch
import Synchronization

/// A parser of external input, with properties that must hold for all inputs.
struct FuzzTarget: Sendable {
    let name: String
    /// Maximum length of generated inputs, in bytes.
    let bytesMax: Int
    /// Throws ``FuzzFailure`` if a property does not hold; traps count as failures, too.
    let check: @Sendable ([UInt8]) throws -> Void
    /// The same for tests, which must not block a thread.
    let replay: @Sendable ([UInt8]) async throws -> Void

    init(_ name: String, bytesMax: Int = 4_096, _ check: @escaping @Sendable ([UInt8]) throws -> Void) {
        self.name = name
        self.bytesMax = bytesMax
        self.check = check
        self.replay = { try check($0) }
    }

    /// Creates a target that uses sockets; the fuzzer's thread waits for it.
    init(_ name: String, awaiting replay: @escaping @Sendable ([UInt8]) async throws -> Void) {
        self.name = name
        self.bytesMax = 1_024
        self.replay = replay
        self.check = { bytes in
            let failure = Mutex<(any Error)?>(nil)
            let done = DispatchSemaphore(value: 0)
            Task { @Sendable in
                do { try await replay(bytes) } catch { failure.withLock { $0 = error } }
                done.signal()
            }
            done.wait()
            if let error = failure.withLock({ $0 }) { throw error }
        }
    }

    /// Input from clients.
    static let outer: [FuzzTarget] = [
        FuzzTarget("signature", SignatureTarget.check),
        FuzzTarget("chunked", ChunkedTarget.check),
        FuzzTarget("copy-source", CopySourceTarget.check),
        FuzzTarget("documents", DocumentTarget.check),
        FuzzTarget("headers", HeaderTarget.check),
        FuzzTarget("records", bytesMax: 1_024, RecordTarget.check),
        FuzzTarget("object-reads", ObjectReadTarget.check),
        FuzzTarget("form", FormTarget.check),
        FuzzTarget("proxies", ProxyTarget.check),
        FuzzTarget("session-token", TokenTarget.checkSessionToken),
        FuzzTarget("web-token", TokenTarget.checkWebToken),
        FuzzTarget("sts", TokenTarget.checkRequest),
        FuzzTarget("remote", RemoteTarget.check),
        FuzzTarget("response", awaiting: ResponseTarget.check),
        FuzzTarget("slow-policy", bytesMax: 1_024, SlowRuleTarget.checkPolicy),
        FuzzTarget("slow-cors", bytesMax: 1_024, SlowRuleTarget.checkCORS),
        FuzzTarget("slow-lifecycle", bytesMax: 1_024, SlowRuleTarget.checkLifecycle),
    ]

    /// Input from peers and disks.
    static let inner: [FuzzTarget] = [
        FuzzTarget("frames", FrameTarget.check),
        FuzzTarget("messages", MessageTarget.check),
        FuzzTarget("rows", RowTarget.check),
        FuzzTarget("volume", bytesMax: 32 << 10, VolumeTarget.check),
        FuzzTarget("manifest", ManifestTarget.check),
        FuzzTarget("blocks", BlockTarget.check),
    ]

    static let all = Self.outer + Self.inner
}

/// A property that does not hold.
struct FuzzFailure: Error, CustomStringConvertible {
    let description: String
}

func require(_ condition: Bool, _ message: @autoclosure () -> String) throws(FuzzFailure) {
    if !condition { throw FuzzFailure(description: message()) }
}

/// A reader of the fuzzer's input.
struct FuzzInput {
    private(set) var rest: ArraySlice<UInt8>

    init(_ bytes: [UInt8]) { self.rest = bytes[...] }

    /// The next byte; 0 at the end.
    mutating func byte() -> UInt8 { self.rest.popFirst() ?? 0 }

    mutating func flag() -> Bool { self.byte() & 1 == 1 }

    mutating func number() -> UInt16 { UInt16(self.byte()) << 8 | UInt16(self.byte()) }

    /// Bytes up to the next line feed, which is consumed.
    mutating func line() -> String {
        let end = self.rest.firstIndex(of: 0x0A) ?? self.rest.endIndex
        defer { self.rest = self.rest[end...].dropFirst() }
        return String(decoding: self.rest[..<end], as: UTF8.self)
    }

    /// All remaining bytes.
    var bytes: [UInt8] { Array(self.rest) }

    var text: String { String(decoding: self.rest, as: UTF8.self) }
}

/// Splits bytes into pieces of sizes that the input determines.
struct Cuts {
    private var state: UInt32

    /// 0 for a single piece.
    init(_ seed: UInt8) { self.state = UInt32(seed) }

    /// Length of the next piece, at least 1.
    mutating func next() -> Int {
        guard self.state != 0 else { return Int.max }
        self.state = self.state &* 1_664_525 &+ 1_013_904_223
        return 1 + Int(self.state >> 24) % (self.state & 0x10_0000 == 0 ? 7 : 97)
    }

    /// The pieces of `bytes`, none of which is empty.
    static func pieces(_ bytes: [UInt8], _ seed: UInt8) -> [[UInt8]] {
        var cuts = Cuts(seed)
        var pieces: [[UInt8]] = []
        var rest = bytes[...]
        while !rest.isEmpty {
            let piece = rest.prefix(cuts.next())
            pieces.append(Array(piece))
            rest = rest[piece.endIndex...]
        }
        return pieces
    }

    /// Feeds `bytes` piece by piece to a decoder that returns how much it has consumed.
    static func feed<Failure: Error>(
        _ bytes: [UInt8],
        _ seed: UInt8,
        to decode: ([UInt8]) throws(Failure) -> Int
    ) throws(Failure) {
        for piece in self.pieces(bytes, seed) {
            var rest = piece[...]
            while !rest.isEmpty { rest = rest.dropFirst(try decode(Array(rest))) }
        }
    }
}
