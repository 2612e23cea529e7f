/// Who has caused a change.
///
///     principal text | address text | request id u64 | form u8
package struct EventSender: Hashable, Sendable, BinaryRecord {
    /// The sender of the changes that the current task makes; by default the cluster itself.
    @TaskLocal package static var current = EventSender(principal: "")

    /// The longest text of an IPv6 address has this many bytes.
    private static let addressBytes = 45

    /// An access key, or "anonymous"; empty for the cluster itself and its administrators.
    package let principal: String
    /// An IP address without a port; empty if there is none.
    package let address: String
    /// The `x-amz-request-id` as a number; 0 outside of a request.
    package let request: UInt64
    /// Whether the request is a POST form.
    package let isForm: Bool

    /// A text that is too long for its field is left out.
    package init(principal: String, address: String = "", request: UInt64 = 0, isForm: Bool = false) {
        self.principal = principal.utf8.count <= Limit.accessKeyBytes ? principal : ""
        self.address = address.utf8.count <= Self.addressBytes ? address : ""
        self.request = request
        self.isForm = isForm
    }

    /// Runs `work` with this sender as the ``current`` one.
    package func acting<Value, Failure: Error>(_ work: () async throws(Failure) -> Value) async throws(Failure) -> Value
    {
        try await Self.$current.withValue(self) { () -> Result<Value, Failure> in
            do throws(Failure) { return .success(try await work()) } catch {
                return .failure(error)
            }
        }.get()
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.principal = try reader.readString(limit: Limit.accessKeyBytes)
        self.address = try reader.readString(limit: Self.addressBytes)
        self.request = try reader.read()
        self.isForm = try reader.readBool()
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeString(self.principal)
        writer.writeString(self.address)
        writer.write(self.request)
        writer.write(self.isForm)
    }
}

/// Orders the events of one key, also across its deletion (rule FEED-4).
///
///     ballot of the change | position among the events of that ballot u16
package struct Sequencer: Hashable, Comparable, Sendable, BinaryRecord, CustomStringConvertible {
    package let ballot: Ballot
    package let position: UInt16

    package init(_ ballot: Ballot, position: UInt16 = 0) {
        self.ballot = ballot
        self.position = position
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.ballot = try Ballot(from: &reader)
        self.position = try reader.read()
    }

    package func encode(into writer: inout ByteWriter) {
        self.ballot.encode(into: &writer)
        writer.write(self.position)
    }

    package static func < (left: Self, right: Self) -> Bool {
        (left.ballot, left.position) < (right.ballot, right.position)
    }

    /// 36 hexadecimal digits, which sort as the sequencers do.
    package var description: String { Hexadecimal.text(self.encoded).uppercased() }
}

/// An effect on an object, with its place in the key's history.
///
///     sequencer | effect | time u64 | sender
package struct ChangeEvent: Hashable, Sendable, BinaryRecord {
    /// The outbox sets it.
    package var sequencer = Sequencer(.zero)
    package let effect: ObjectEffect
    package let time: HybridTime
    package let sender: EventSender

    package init(_ effect: ObjectEffect, at time: HybridTime, by sender: EventSender) {
        self.effect = effect
        self.time = time
        self.sender = sender
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.sequencer = try Sequencer(from: &reader)
        self.effect = try ObjectEffect(from: &reader)
        self.time = try HybridTime(from: &reader)
        self.sender = try EventSender(from: &reader)
    }

    package func encode(into writer: inout ByteWriter) {
        self.sequencer.encode(into: &writer)
        self.effect.encode(into: &writer)
        self.time.encode(into: &writer)
        self.sender.encode(into: &writer)
    }
}
