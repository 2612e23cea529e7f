import HTTPServer
package import S3Protocol
package import StoreModel

/// XML format of lifecycle rules.
///
/// Source: S3 API Reference, "PutBucketLifecycleConfiguration"; S3 User Guide, "Lifecycle configuration elements".
/// Errors for invalid rules have the texts of S3.
package enum LifecycleDocument {
    /// Longest document, in bytes (1 MiB); the stored form is shorter.
    static let bytesMax = 1 << 20
    /// Maximum number of days, as in S3.
    private static let daysMax = UInt32(Int32.max)
    /// Most noncurrent versions that a rule may retain, as in S3.
    private static let keptMax: UInt32 = 100
    private static let root = "LifecycleConfiguration"
    static let sizeHeader = "x-amz-transition-default-minimum-object-size"
    private static let sizes = (same: "all_storage_classes_128K", varying: "varies_by_storage_class")

    /// Parses a document and its header.
    static func read(_ document: [UInt8], _ headers: [HeaderField]) throws(S3Error) -> LifecycleRules {
        let root = try XMLNode(parsing: document)
        // MinIO's export has the time of the last change.
        let nodes = root.children.filter { $0.name != "ExpiryUpdatedAt" }
        guard root.name == Self.root, !nodes.isEmpty else { throw S3Error(.malformedXML) }
        return try Self.read(rules: nodes, headers: headers)
    }

    /// Parses at least one element.
    package static func read(rules nodes: [XMLNode], headers: [HeaderField]) throws(S3Error) -> LifecycleRules {
        guard nodes.count <= Limit.lifecycleRules else { throw .tooMany("rules", atMost: Limit.lifecycleRules) }
        var parsed: [ParsedLifecycleRule] = []
        for node in nodes { parsed.append(try ParsedLifecycleRule(node)) }
        // Release 0.2.0 refuses to decode two ids that are equal as strings.
        var taken: Set<String> = []
        if let repeated = parsed.compactMap(\.id).first(where: { !taken.insert($0).inserted }) {
            throw .invalidArgument("Rule ID must be unique. Found same ID for more than one rule", "ID", repeated)
        }
        var rules: [LifecycleRule] = []
        var hashes: [UInt64: StableHash] = [:]
        for rule in parsed { rules.append(rule.rule(taken: &taken, hashes: &hashes)) }
        return LifecycleRules(rules, variesByStorageClass: try Self.varies(headers))
    }

    private static func varies(_ headers: [HeaderField]) throws(S3Error) -> Bool {
        switch headers.first(Self.sizeHeader) {
        case nil, Self.sizes.same: return false
        case Self.sizes.varying: return true
        case .some(let text):
            throw S3Error(.invalidRequest, "Invalid TransitionDefaultMinimumObjectSize found: \(text)")
        }
    }

    static func headers(_ rules: LifecycleRules) -> ResponseHeaders {
        [Self.sizeHeader: rules.variesByStorageClass ? Self.sizes.varying : Self.sizes.same]
    }

    /// A number of days, at least one.
    fileprivate static func days(_ node: XMLNode, of action: String) throws(S3Error) -> UInt32 {
        guard let number = Int64(node.text) else { throw S3Error(.malformedXML) }
        guard number > 0, number <= Int64(Self.daysMax) else {
            throw .invalidArgument(
                "'\(node.name)' for \(action) action must be a positive integer",
                node.name,
                node.text
            )
        }
        return UInt32(number)
    }

    fileprivate static func kept(_ node: XMLNode) throws(S3Error) -> UInt32 {
        let number = try Self.days(node, of: "NoncurrentVersionExpiration")
        guard number <= Self.keptMax else {
            throw .invalidArgument(
                "'NewerNoncurrentVersions' for NoncurrentVersionExpiration action must be at most " + "\(Self.keptMax)",
                node.name,
                node.text
            )
        }
        return number
    }

    /// Parses a date, which has to be midnight in UTC.
    fileprivate static func date(_ node: XMLNode) throws(S3Error) -> HybridTime {
        guard let date = CalendarTime(iso8601: node.text), date.seconds >= 0 else { throw S3Error(.malformedXML) }
        guard date.seconds % 86_400 == 0 else {
            throw .invalidArgument("'Date' must be at midnight GMT", "Date", node.text)
        }
        return HybridTime(microseconds: UInt64(date.seconds) * 1_000_000)
    }

    // MARK: - Writing

    static func document(_ rules: LifecycleRules) -> [UInt8] {
        XMLWriter.document(Self.root) { writer in
            for rule in rules.rules {
                writer.element("Rule") { writer in Self.write(rule, into: &writer) }
            }
        }
    }

    private static func write(_ rule: LifecycleRule, into writer: inout XMLWriter) {
        writer.element("ID", rule.id)
        Self.write(rule.filter, into: &writer)
        writer.element("Status", rule.isEnabled ? "Enabled" : "Disabled")
        if let expiration = rule.expiration {
            writer.element("Expiration") { writer in
                switch expiration {
                case .days(let days): writer.element("Days", String(days))
                case .date(let date): writer.element("Date", date.calendarTime.iso8601)
                case .markers(let go):
                    writer.element("ExpiredObjectDeleteMarker", go ? "true" : "false")
                }
            }
        }
        if let noncurrent = rule.noncurrent {
            writer.element("NoncurrentVersionExpiration") { writer in
                writer.element("NoncurrentDays", String(noncurrent.days))
                writer.element("NewerNoncurrentVersions", ifPresent: noncurrent.kept.map { String($0) })
            }
        }
        if let days = rule.abortDays {
            writer.element("AbortIncompleteMultipartUpload") { writer in
                writer.element("DaysAfterInitiation", String(days))
            }
        }
    }

    private static func write(_ filter: LifecycleFilter, into writer: inout XMLWriter) {
        switch filter.form {
        case .prefix: writer.element("Prefix", filter.prefix ?? "")
        case .filter: writer.element("Filter") { Self.writeTerms(filter, into: &$0) }
        case .all:
            writer.element("Filter") { writer in
                writer.element("And") { Self.writeTerms(filter, into: &$0) }
            }
        }
    }

    private static func writeTerms(_ filter: LifecycleFilter, into writer: inout XMLWriter) {
        writer.element("Prefix", ifPresent: filter.prefix)
        for tag in filter.tags {
            writer.element("Tag") { writer in
                writer.element("Key", tag.key)
                writer.element("Value", tag.value)
            }
        }
        writer.element("ObjectSizeGreaterThan", ifPresent: filter.sizeAbove.map { String($0) })
        writer.element("ObjectSizeLessThan", ifPresent: filter.sizeBelow.map { String($0) })
    }
}

/// A parsed rule, which may lack an id.
private struct ParsedLifecycleRule {
    var id: String?
    var isEnabled: Bool?
    var filter: LifecycleFilter?
    var expiration: LifecycleRule.Expiration?
    var noncurrent: LifecycleRule.Noncurrent?
    var abortDays: UInt32?

    init(_ node: XMLNode) throws(S3Error) {
        guard node.name == "Rule",
            Set(node.children.map(\.name)).count == node.children.count
                || node.children.contains(where: { Self.transitions.contains($0.name) })
        else { throw S3Error(.malformedXML) }
        // Go writes the unused fields of a struct as empty elements.
        let optional = Self.actions.union(node["Filter"] == nil ? [] : ["Prefix"])
        for child in node.children where !child.isBlank || !optional.contains(child.name) {
            try self.read(child)
        }
        guard self.isEnabled != nil else { throw S3Error(.malformedXML) }
        guard self.expiration != nil || self.noncurrent != nil || self.abortDays != nil else {
            throw S3Error(.invalidRequest, "At least one action needs to be specified in a rule")
        }
        try self.check(self.filter ?? LifecycleFilter())
    }

    private static let transitions: Set<String> = ["Transition", "NoncurrentVersionTransition"]
    private static let actions = Self.transitions.union([
        "AbortIncompleteMultipartUpload", "AllVersionsExpiration", "DelMarkerExpiration", "Expiration",
        "NoncurrentVersionExpiration",
    ])

    private mutating func read(_ node: XMLNode) throws(S3Error) {
        switch node.name {
        case "ID":
            guard node.text.count <= LifecycleRule.idCharacters, node.text.utf8.count <= 4 * LifecycleRule.idCharacters
            else {
                throw .invalidArgument(
                    "ID length should not exceed allowed limit of \(LifecycleRule.idCharacters)",
                    "ID",
                    node.text
                )
            }
            if !node.text.isEmpty { self.id = node.text }
        case "Status":
            guard ["Enabled", "Disabled"].contains(node.text) else { throw S3Error(.malformedXML) }
            self.isEnabled = node.text == "Enabled"
        case "Prefix", "Filter":
            guard self.filter == nil else { throw S3Error(.malformedXML) }
            self.filter = try LifecycleFilter(node)
        case "Expiration": self.expiration = try LifecycleRule.Expiration(node)
        case "NoncurrentVersionExpiration":
            self.noncurrent = try LifecycleRule.Noncurrent(node)
        case "AbortIncompleteMultipartUpload":
            guard node.children.count == 1, let days = node.children.first, days.name == "DaysAfterInitiation" else {
                throw S3Error(.malformedXML)
            }
            self.abortDays = try LifecycleDocument.days(days, of: node.name)
        case let name where Self.transitions.contains(name):
            throw .notImplemented("\(name) of lifecycle rules")
        case "DelMarkerExpiration", "AllVersionsExpiration":
            throw .ofMinIO(node.name, instead: "NoncurrentDays and ExpiredObjectDeleteMarker")
        default: throw S3Error(.malformedXML)
        }
    }

    private func check(_ filter: LifecycleFilter) throws(S3Error) {
        if self.abortDays != nil, filter.isAboutContent {
            throw S3Error(
                .invalidRequest,
                "AbortIncompleteMultipartUpload cannot be specified with "
                    + (filter.tags.isEmpty ? "Object Size." : "Tags.")
            )
        }
        if case .markers = self.expiration, !filter.tags.isEmpty {
            throw S3Error(.invalidRequest, "ExpiredObjectDeleteMarker cannot be specified with Tags.")
        }
    }

    /// The rule; without an id it gets one from a hash of its content.
    ///
    /// The id is added to `taken`. `hashes` has where the search for an id ended for equal rules.
    func rule(taken: inout Set<String>, hashes: inout [UInt64: StableHash]) -> LifecycleRule {
        func rule(_ id: String) -> LifecycleRule {
            LifecycleRule(
                id: id,
                isEnabled: self.isEnabled ?? false,
                filter: self.filter ?? LifecycleFilter(),
                expiration: self.expiration,
                noncurrent: self.noncurrent,
                abortDays: self.abortDays
            )
        }
        if let id = self.id { return rule(id) }
        var hash = StableHash()
        hash.combine(rule("").encoded)
        let content = hash.value
        hash = hashes[content] ?? hash
        defer { hashes[content] = hash }
        var id = ""
        repeat {
            hash.combine([0])
            let digits = String(hash.value, radix: 16)
            id = "rule-" + String(repeating: "0", count: 16 - digits.count) + digits
        } while !taken.insert(id).inserted
        return rule(id)
    }
}

extension LifecycleFilter {
    /// Parses a `Filter`, or a `Prefix` without one.
    fileprivate init(_ node: XMLNode) throws(S3Error) {
        if node.name == "Prefix" {
            self.init(form: .prefix)
            try self.read(node)
            return
        }
        // A blank term is dropped only beside another: alone it may be meant to limit the rule.
        var terms = node.children.filter { !$0.isBlank }
        if terms.isEmpty {
            terms = node["Prefix"] == nil ? node.children : node.children.filter { $0.name == "Prefix" }
        }
        guard let term = terms.first else {
            guard node.text.allSatisfy(\.isWhitespace) else { throw S3Error(.malformedXML) }
            self.init()
            return
        }
        guard terms.count == 1 else { throw S3Error(.malformedXML) }
        if term.name == "And" {
            self.init(form: .all)
            guard !term.children.isEmpty else { throw S3Error(.malformedXML) }
            for term in term.children { try self.read(term) }
        } else {
            self.init()
            try self.read(term)
        }
        try self.check()
    }

    private mutating func read(_ term: XMLNode) throws(S3Error) {
        switch term.name {
        case "Prefix":
            guard self.prefix == nil, term.children.isEmpty else { throw S3Error(.malformedXML) }
            guard term.text.utf8.count <= Limit.keyBytes else {
                throw .tooMany("bytes in a prefix", atMost: Limit.keyBytes)
            }
            self.prefix = term.text
        case "Tag":
            guard let key = term["Key"], let value = term["Value"], term.children.count == 2, !key.isEmpty else {
                throw S3Error(.malformedXML)
            }
            for (text, part, limit) in [(key, "key", Tag.keyCharacters), (value, "value", Tag.valueCharacters)]
            where text.count > limit || text.utf8.count > 4 * limit {
                throw .tooMany("characters in the \(part) of a tag", atMost: limit)
            }
            self.tags.append(Tag(key: key, value: value))
        case "ObjectSizeGreaterThan":
            guard self.sizeAbove == nil else { throw S3Error(.malformedXML) }
            self.sizeAbove = try Self.size(term)
        case "ObjectSizeLessThan":
            guard self.sizeBelow == nil else { throw S3Error(.malformedXML) }
            self.sizeBelow = try Self.size(term)
        default: throw S3Error(.malformedXML)
        }
    }

    private static func size(_ term: XMLNode) throws(S3Error) -> UInt64 {
        guard let size = UInt64(term.text) else { throw S3Error(.malformedXML) }
        return size
    }

    private func check() throws(S3Error) {
        guard self.tags.count <= Limit.objectTags else { throw .tooMany("tags in a filter", atMost: Limit.objectTags) }
        guard Set(self.tags.map(\.key).map(ExactText.init)).count == self.tags.count else {
            throw S3Error(.invalidRequest, "Duplicate Tag Keys are not allowed.")
        }
        if let above = self.sizeAbove, let below = self.sizeBelow, above >= below {
            throw S3Error(
                .invalidRequest,
                "'ObjectSizeLessThan' has to be a value greater than 'ObjectSizeGreaterThan'."
            )
        }
    }
}

extension LifecycleRule.Expiration {
    fileprivate init(_ node: XMLNode) throws(S3Error) {
        guard node["ExpiredObjectAllVersions"] != "true" else {
            throw .ofMinIO("ExpiredObjectAllVersions", instead: "Days and NoncurrentDays")
        }
        let terms = node.children.filter {
            !$0.isBlank && ($0.name, $0.text) != ("ExpiredObjectAllVersions", "false")
        }
        guard terms.count == 1, let term = terms.first else { throw S3Error(.malformedXML) }
        switch (term.name, term.text) {
        case ("Days", _): self = .days(try LifecycleDocument.days(term, of: "Expiration"))
        case ("Date", _): self = .date(try LifecycleDocument.date(term))
        case ("ExpiredObjectDeleteMarker", "true"): self = .markers(true)
        case ("ExpiredObjectDeleteMarker", "false"): self = .markers(false)
        default: throw S3Error(.malformedXML)
        }
    }
}

extension LifecycleRule.Noncurrent {
    fileprivate init(_ node: XMLNode) throws(S3Error) {
        var days: UInt32?
        var kept: UInt32?
        for term in node.children where !term.isBlank {
            switch term.name {
            case "NoncurrentDays" where days == nil:
                days = try LifecycleDocument.days(term, of: "NoncurrentVersionExpiration")
            case "NewerNoncurrentVersions" where kept == nil:
                kept = try LifecycleDocument.kept(term)
            case "MaxNoncurrentVersions":
                throw .ofMinIO(term.name, instead: "NewerNoncurrentVersions")
            default: throw S3Error(.malformedXML)
            }
        }
        guard let days else {
            throw kept == nil
                ? S3Error(.malformedXML)
                : .ofMinIO("NewerNoncurrentVersions alone", instead: "it with NoncurrentDays of 1 or more")
        }
        self.init(days: days, kept: kept)
    }
}

extension ResponseHeaders {
    /// Adds when an upload is aborted, and by which rule.
    mutating func addAbort(_ abort: LifecycleExpiry?) {
        guard let abort, let time = CalendarTime(shown: abort.time) else { return }
        self.add(name: "x-amz-abort-date", value: time.httpDate)
        let isPlain = abort.rule.utf8.allSatisfy { (0x20...0x7E).contains($0) }
        self.add(name: "x-amz-abort-rule-id", value: isPlain ? abort.rule : PercentEncoding.encode(abort.rule.utf8))
    }

    /// Adds `x-amz-expiration`: when the object expires, and by which rule.
    mutating func addExpiry(_ expiry: LifecycleExpiry?) {
        guard let expiry, let time = CalendarTime(shown: expiry.time) else { return }
        let rule = PercentEncoding.encode(expiry.rule.utf8)
        self.add(name: "x-amz-expiration", value: "expiry-date=\"\(time.httpDate)\", rule-id=\"\(rule)\"")
    }
}

extension CalendarTime {
    /// The last second of the year 9999.
    private static let last: Int64 = 253_402_300_799

    /// Nil after the year 9999.
    fileprivate init?(shown time: HybridTime) {
        guard time.seconds <= UInt64(Self.last) else { return nil }
        self.init(seconds: Int64(time.seconds))
    }
}

extension XMLNode {
    /// Whether neither the element nor one below it has text.
    package var isBlank: Bool { self.text.isEmpty && self.children.allSatisfy(\.isBlank) }
}
