package import S3Protocol
package import StoreModel

/// The XML form of the subscriptions of a bucket.
///
/// Source: S3, PutBucketNotificationConfiguration.
extension NotificationRules {
    private static let root = "NotificationConfiguration"
    /// The bytes of the size limit of a bucket document that the rules may not use, so that the ids of the subscribed
    /// webhooks fit in when the configuration is stored.
    private static let subscriberBytes = 2 << 10

    /// The most bytes of all filters with wildcards together, which bounds the work of each write.
    private static let wildcardBytesMax = 256

    /// Parses the rules; `ofMinIO` are the webhooks that have MinIO's format.
    ///
    /// Equal rules count once, because `mc event add` sends the stored rules together with the new one.
    ///
    /// - Throws: `MalformedXML`, `InvalidArgument`; `NotImplemented` for EventBridge.
    package init(document body: [UInt8], ofMinIO: Set<String> = []) throws(S3Error) {
        let document = try XMLNode(parsing: body)
        guard document.name == Self.root else { throw S3Error(.malformedXML) }
        guard document.children.count <= Limit.notificationRules else {
            throw S3Error(.invalidArgument, "A bucket has at most \(Limit.notificationRules) notification rules.")
        }
        var rules: [NotificationRule] = []
        for element in document.children {
            let rule = try NotificationRule(element: element, ofMinIO: ofMinIO)
            let hasID = element["Id"]?.isEmpty == false
            if !rules.contains(where: { hasID ? $0 == rule : $0.selectsSameEvents(as: rule) }) { rules.append(rule) }
        }
        self.init(rules)
        guard
            rules.filter(\.hasWildcards).reduce(0, { $0 + $1.prefix.count + $1.suffix.count }) <= Self.wildcardBytesMax
        else {
            throw S3Error(
                .invalidArgument,
                "Filters with wildcards have at most \(Self.wildcardBytesMax) bytes together."
            )
        }
        guard Set(self.rules.map { ExactText($0.id) }).count == self.rules.count else {
            throw S3Error(.invalidArgument, "Two rules have the same Id.")
        }
        guard self.webhooks.count <= Limit.subscribers else {
            throw S3Error(.invalidArgument, "A bucket subscribes to at most \(Limit.subscribers) webhooks.")
        }
        let bytesMax = Limit.bucketDocumentBytes - Self.subscriberBytes
        guard self.encoded.count <= bytesMax else { throw .tooLong(bytesMax: bytesMax) }
    }

    package var document: [UInt8] {
        XMLWriter.document(Self.root) { writer in
            for rule in self.rules {
                writer.element(rule.kind.element + "Configuration", content: rule.write)
            }
        }
    }
}

extension NotificationRule.Kind {
    /// The name of the XML element that holds the ARN of the rule's destination.
    fileprivate var element: String {
        switch self {
        case .queue: "Queue"
        case .topic: "Topic"
        case .function: "CloudFunction"
        }
    }
}

extension NotificationRule {
    private static let textBytesMax = 255
    private static let eventNamesMax = 32
    /// The names of read events, which a rule may contain although such events are never sent.
    ///
    /// The names are accepted because `mc event add` includes read events by default, and would fail otherwise.
    private static let readEvents = ["*", "Get", "Head"].map { "s3:ObjectAccessed:" + $0 }
    /// The beginnings of MinIO's names of further events that are never sent, which a rule in its format may contain.
    private static let unsentInMinIO = [
        "s3:ObjectAccessed:", "s3:ObjectCreated:PutRetention", "s3:ObjectCreated:PutLegalHold", "s3:Replication:",
        "s3:ObjectRemoved:NoOP", "s3:ObjectRemoved:DeleteAllVersions", "s3:LifecycleDelMarkerExpiration:Delete",
    ]
    /// The beginnings of MinIO's names of events that never happen here, so that a rule may consist of them.
    private static let absentInMinIO = ["s3:ObjectRestore:", "s3:ObjectTransition:", "s3:Scanner:"]

    /// The ARN under which buckets subscribe to a webhook.
    package static func arn(of webhook: String) -> String { "arn:aws:sqs:::\(webhook)" }

    fileprivate func selectsSameEvents(as other: Self) -> Bool {
        (self.webhook, self.types, self.prefix, self.suffix) == (other.webhook, other.types, other.prefix, other.suffix)
    }

    fileprivate init(element: XMLNode, ofMinIO: Set<String>) throws(S3Error) {
        guard element.name != "EventBridgeConfiguration" else {
            throw S3Error(.notImplemented, "EventBridge is not implemented; subscribe to a webhook.")
        }
        let names = element.all("Event").map(\.text)
        guard let kind = Kind.allCases.first(where: { element.name == $0.element + "Configuration" }),
            let arn = element[kind.element], (1...Self.eventNamesMax).contains(names.count),
            element.children.count == names.count + ["Id", "Filter", kind.element].count(where: { element[$0] != nil })
        else { throw S3Error(.malformedXML) }
        let webhook = try Self.webhook(in: arn)
        self.init(webhook: webhook, types: try Self.types(named: names, isOfMinIO: ofMinIO.contains(webhook)))
        self.kind = kind
        self.arn = arn
        self.eventNames = names
        try self.readFilter(in: element)
        self.id = element["Id"] ?? ""
        if self.id.isEmpty { self.id = Hexadecimal.text(StableHash.value(ofWords: self.encoded)) }
        guard self.id.utf8.count <= Self.textBytesMax else {
            throw S3Error(.invalidArgument, "The Id of a rule has at most \(Self.textBytesMax) bytes.")
        }
    }

    /// Extracts the webhook's name from `arn:aws:SERVICE:REGION:ACCOUNT:NAME` or `arn:minio:sqs:REGION:NAME:webhook`.
    private static func webhook(in arn: String) throws(S3Error) -> String {
        let fields = arn.split(separator: ":", omittingEmptySubsequences: false)
        if arn.utf8.count <= Self.textBytesMax, fields.count >= 6, fields[0] == "arn" {
            let isOfMinIO = fields[1] == "minio"
            let name = String(fields[isOfMinIO ? 4 : fields.count - 1])
            if (1...Limit.plainNameBytes).contains(name.utf8.count), name.isASCII, !isOfMinIO || fields[5] == "webhook"
            {
                return name
            }
        }
        throw .invalidArgument("The ARN of a webhook is \(Self.arn(of: "NAME")).", "ARN", arn)
    }

    private static func types(named names: [String], isOfMinIO: Bool) throws(S3Error) -> EventTypes {
        let ignored = isOfMinIO ? Self.unsentInMinIO + Self.absentInMinIO : []
        var types: [EventType] = []
        for name in names where !Self.readEvents.contains(name) && !ignored.contains(where: name.hasPrefix) {
            let named = EventType.allCases.filter { type in
                (isOfMinIO ? [type.name, type.nameInMinIO] : [type.name]).contains {
                    name == "s3:" + $0 || name == "s3:\($0.prefix { $0 != ":" }):*"
                }
            }
            guard !named.isEmpty else {
                throw .invalidArgument("The event \(XMLWriter.printable(name)) is not supported.", "Event", name)
            }
            types += named
        }
        if types.isEmpty, let name = names.first(where: { !Self.absentInMinIO.contains(where: $0.hasPrefix) }) {
            let subject = name.hasPrefix("s3:ObjectAccessed:") ? "reads" : "this kind"
            throw .invalidArgument("Events of \(subject) are not sent.", "Event", name)
        }
        return EventTypes(of: types).union(isOfMinIO ? .ofMinIO : [])
    }

    private mutating func readFilter(in element: XMLNode) throws(S3Error) {
        let filters = element.all("Filter").flatMap(\.children)
        guard filters.allSatisfy({ $0.name == "S3Key" }) else { throw S3Error(.malformedXML) }
        var unused: Set = ["prefix", "suffix"]
        for rule in filters.flatMap(\.children) {
            guard rule.name == "FilterRule", let name = rule["Name"]?.lowercased(), let value = rule["Value"] else {
                throw S3Error(.malformedXML)
            }
            guard unused.remove(name) != nil, value.utf8.count <= Limit.keyBytes else {
                throw .invalidArgument(
                    "A filter has one prefix and one suffix at most, each no longer than a key.",
                    "FilterRule.Name",
                    name
                )
            }
            if name == "prefix" {
                self.prefix = Array(value.utf8)
            } else {
                self.suffix = Array(value.utf8)
            }
        }
    }

    fileprivate func write(into writer: inout XMLWriter) {
        writer.element("Id", self.id)
        writer.element(self.kind.element, self.arn)
        for name in self.eventNames { writer.element("Event", name) }
        let filters = [("prefix", self.prefix), ("suffix", self.suffix)].filter { !$0.1.isEmpty }
        guard !filters.isEmpty else { return }
        writer.markup("<Filter><S3Key>")
        for (name, value) in filters {
            writer.element("FilterRule") { writer in
                writer.element("Name", name)
                writer.element("Value") { $0.text(value) }
            }
        }
        writer.markup("</S3Key></Filter>")
    }
}
