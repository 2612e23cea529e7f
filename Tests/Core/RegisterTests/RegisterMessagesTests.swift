import Register
import StoreModel
import Testing

struct RegisterMessagesTests {
    static let requests: [RegisterRequest] = [
        .prepare(ballot(5)), .read, .accept(ballot(5), value([1, 2]), generation: .max),
        .accept(
            ballot(5),
            RegisterValue(changeNumber: 0, recentOperations: [], body: nil, hasGarbage: false),
            generation: 0
        ),
        .accept(ballot(5), value([1]), generation: 0, next: ballot(6)), .erase(ballot(5)),
        .repair(ballot(5), value([1])), .accept(ballot(5), named, generation: 0),
        .readIfChanged(ballot(5)),
    ]

    private static let named = RegisterValue(
        changeNumber: 1,
        recentOperations: [],
        body: [1],
        hasGarbage: false,
        detachedList: DetachedListName(byteCount: 7, digest: 9)
    )

    static let replies: [RegisterReply] = [
        .promised(accepted: .zero, value: nil), .promised(accepted: ballot(3), value: value([1])), .accepted,
        .conflict(newest: ballot(4)), .fenced(generation: 9), .row(accepted: .zero, value: nil),
        .row(accepted: ballot(3), value: value([])), .corrupt, .erased, .detachedListMissing, .unchanged,
    ]

    private static func check<Message: BinaryRecord & Hashable>(_ message: Message) throws {
        let bytes = message.encoded
        #expect(try Message(decoding: bytes) == message)
        for cut in bytes.indices {
            #expect(throws: RecordError.self) { try Message(decoding: Array(bytes[..<cut])) }
        }
        for index in bytes.indices {
            for flip: UInt8 in [1, 0x80, 0xFF] {
                var damaged = bytes
                damaged[index] ^= flip
                // Another message or none; never a trap, never a second form of one message.
                guard let other = try? Message(decoding: damaged) else { continue }
                #expect(other != message)
                #expect(other.encoded == damaged)
            }
        }
    }

    @Test("Requests survive encoding, and damaged bytes are refused", arguments: requests)
    func requestForm(request: RegisterRequest) throws { try Self.check(request) }

    @Test("Replies survive encoding, and damaged bytes are refused", arguments: replies)
    func replyForm(reply: RegisterReply) throws { try Self.check(reply) }

    @Test("A reply with a value that lacks its detached segment list is refused")
    func wholeReplies() {
        for reply in [
            RegisterReply.promised(accepted: ballot(3), value: Self.named),
            .row(accepted: ballot(3), value: Self.named),
        ] {
            #expect(throws: RecordError.self) { try RegisterReply(decoding: reply.encoded) }
        }
        let held = ReplicaRow.row(promised: ballot(3), accepted: ballot(3), value: Self.named)
        #expect(throws: RecordError.self) { try ReplicaRow(decoding: held.encoded) }
    }

    @Test("Message tags are those of the documentation")
    func tags() {
        #expect(Self.requests.map { $0.encoded[0] } == [1, 3, 2, 2, 2, 4, 5, 2, 6])
        #expect(Self.replies.map { $0.encoded[0] } == [1, 1, 2, 3, 4, 5, 5, 6, 7, 8, 9])
        #expect(throws: RecordError.unknownTag(7)) { try RegisterRequest(decoding: [7]) }
        #expect(throws: RecordError.unknownTag(10)) { try RegisterReply(decoding: [10]) }
    }
}
