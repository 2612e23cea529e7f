/// Names one webhook of a bucket, for as long as some rule of the bucket has that webhook.
///
///     generation of the bucket that has created it u64 | index u8
package struct SubscriberID: Hashable, Sendable, BinaryRecord {
    /// Asks ``NotificationRules/assignSubscribers(after:in:)`` for a new id.
    package static let renewed = SubscriberID(generation: 0, index: 0)

    package let generation: UInt64
    private let index: UInt8

    package init(generation: UInt64, index: UInt8) {
        self.generation = generation
        self.index = index
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.generation = try reader.read()
        self.index = try reader.read()
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(self.generation)
        writer.write(self.index)
    }
}

/// One configuration of PutBucketNotificationConfiguration.
///
///     webhook text | types u16 | prefix bytes | suffix bytes | id text | kind u8 | ARN text
///     | names of events: u32 count, a text each
package struct NotificationRule: Hashable, Sendable, BinaryRecord {
    /// The element in which the client has sent the rule; all have the same meaning.
    package enum Kind: UInt8, CaseIterable, Hashable, Sendable, BinaryRecord {
        case queue = 1
        case topic, function
    }

    package let webhook: String
    package let types: EventTypes
    package var prefix: [UInt8] = []
    package var suffix: [UInt8] = []
    package var id = ""
    /// These three are kept so that clients read back what they have sent.
    package var kind = Kind.queue
    package var arn = ""
    package var eventNames: [String] = []

    package init(webhook: String, types: EventTypes) {
        self.webhook = webhook
        self.types = types
    }

    /// Whether the filter has `*` or `?`, and the rule MinIO's format, in which those are wildcards.
    package var hasWildcards: Bool {
        self.types.contains(.ofMinIO) && [self.prefix, self.suffix].contains { $0.contains(where: "*?".utf8.contains) }
    }

    /// Whether the filter selects a key.
    ///
    /// - Complexity: O(length of the filter × length of the key) if it ``hasWildcards``.
    package func covers(_ key: ObjectKey) -> Bool {
        guard !self.hasWildcards else {
            return Self.matches(self.prefix + [UInt8(ascii: "*")] + self.suffix, key.bytes)
        }
        // In MinIO no byte of a key belongs to both prefix and suffix.
        guard !self.types.contains(.ofMinIO) || key.bytes.count >= self.prefix.count + self.suffix.count else {
            return false
        }
        return key.bytes.starts(with: self.prefix) && key.bytes.reversed().starts(with: self.suffix.reversed())
    }

    /// Whether a pattern, in which `*` stands for any bytes and `?` for one, matches a whole key.
    private static func matches(_ pattern: [UInt8], _ key: [UInt8]) -> Bool {
        // Element n says whether the pattern so far matches the first n bytes of the key.
        var matched = [true] + Array(repeating: false, count: key.count)
        for symbol in pattern {
            if symbol == UInt8(ascii: "*") {
                for end in key.indices where matched[end] { matched[end + 1] = true }
                continue
            }
            for end in key.indices.reversed() {
                matched[end + 1] = matched[end] && (symbol == key[end] || symbol == UInt8(ascii: "?"))
            }
            matched[0] = false
        }
        return matched[key.count]
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.webhook = try reader.readString(limit: Limit.userNameBytes)
        self.types = EventTypes(rawValue: try reader.read())
        self.prefix = try reader.readBytes(limit: Limit.keyBytes)
        self.suffix = try reader.readBytes(limit: Limit.keyBytes)
        self.id = try reader.readText()
        self.kind = try Kind(from: &reader)
        self.arn = try reader.readText()
        self.eventNames = try reader.readTexts()
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeString(self.webhook)
        writer.write(self.types.rawValue)
        writer.writeBytes(self.prefix)
        writer.writeBytes(self.suffix)
        writer.writeString(self.id)
        self.kind.encode(into: &writer)
        writer.writeString(self.arn)
        writer.writeTexts(self.eventNames)
    }
}

/// The subscriptions of a bucket: the bytes of its document.
///
///     rules: u32 count, each | subscribers: u32 count, each a name and an id, in order of names
package struct NotificationRules: Hashable, Sendable, BinaryRecord {
    /// At most ``Limit/notificationRules``, with at most ``Limit/subscribers`` webhooks.
    package let rules: [NotificationRule]
    /// The id of each webhook of the rules; the change of the bucket assigns them.
    package var subscribers: [String: SubscriberID] = [:]

    package init(_ rules: [NotificationRule]) { self.rules = rules }

    /// The webhooks of the rules, sorted.
    package var webhooks: [String] { Set(self.rules.map(\.webhook)).sorted() }

    /// Keeps the ids of the webhooks that `old` has, so that their events survive new filters.
    package mutating func assignSubscribers(after old: NotificationRules?, in generation: UInt64) {
        let given = self.subscribers
        self.subscribers = [:]
        for (index, webhook) in self.webhooks.enumerated() {
            let kept = given[webhook] == .renewed ? nil : old?.subscribers[webhook]
            self.subscribers[webhook] = kept ?? SubscriberID(generation: generation, index: UInt8(index))
        }
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        self.rules = try reader.readList(limit: Limit.notificationRules)
        self.subscribers = try reader.readTable()
        guard self.subscribers.count <= Limit.subscribers else { throw .invalid("subscribers") }
    }

    package func encode(into writer: inout ByteWriter) {
        writer.writeList(self.rules)
        writer.writeTable(self.subscribers)
    }
}

extension BucketSettings {
    /// Nil if the bucket has no subscription.
    package func notificationRules() throws(RecordError) -> NotificationRules? {
        try self[.notification].map(NotificationRules.init(decoding:))
    }

    /// Gives the webhooks of new rules their ids, with the generation that the change begins.
    package mutating func assignSubscribers(after old: BucketSettings?, in generation: UInt64) throws(RecordError) {
        guard self[.notification] != old?[.notification], var rules = try self.notificationRules() else { return }
        rules.assignSubscribers(after: try? old?.notificationRules(), in: generation)
        let bytes = rules.encoded
        guard bytes.count <= Limit.bucketDocumentBytes else {
            throw .tooLong(bytes: bytes.count, limit: Limit.bucketDocumentBytes)
        }
        self[.notification] = bytes
    }
}
