package import StoreModel

/// The XML documents of object lock.
///
/// Source: S3 API Reference, "ObjectLockConfiguration", "ObjectLockRetention" and "ObjectLockLegalHold".
package enum LockDocument {
    package static let bytesMax = 4 << 10

    /// - Throws: `MalformedXML`, `InvalidRetentionPeriod`.
    package static func configuration(in body: [UInt8]) throws(S3Error) -> LockConfiguration {
        let root = try Self.root(of: body, named: "ObjectLockConfiguration")
        try Self.check(root, hasOnly: ["ObjectLockEnabled", "Rule"])
        guard root["ObjectLockEnabled"] == "Enabled" else { throw S3Error(.malformedXML) }
        guard let rule = root.children.first(where: { $0.name == "Rule" }) else { return LockConfiguration() }
        try Self.check(rule, hasOnly: ["DefaultRetention"])
        guard let fields = rule.children.first else { throw S3Error(.malformedXML) }
        try Self.check(fields, hasOnly: ["Mode", "Days", "Years"])
        guard fields.children.count == 2, let mode = Retention.Mode(name: fields["Mode"]),
            let count = Int(fields["Days"] ?? fields["Years"] ?? "")
        else { throw S3Error(.malformedXML) }
        guard let retention = LockConfiguration.DefaultRetention(mode, count: count, isInYears: fields["Days"] == nil)
        else { throw S3Error(.invalidRetentionPeriod) }
        return LockConfiguration(retention)
    }

    /// - Returns: nil for an empty document, which removes the retention.
    /// - Throws: `MalformedXML`; `InvalidArgument` for a date that is not after `now`.
    package static func retention(in body: [UInt8], at now: CalendarTime) throws(S3Error) -> Retention? {
        let root = try Self.root(of: body, named: "Retention")
        try Self.check(root, hasOnly: ["Mode", "RetainUntilDate"])
        guard !root.children.isEmpty else { return nil }
        guard let mode = Retention.Mode(name: root["Mode"]), let date = root["RetainUntilDate"],
            CalendarTime(timestamp: date) != nil
        else { throw S3Error(.malformedXML) }
        return try Retention(mode, until: date, named: "RetainUntilDate", at: now)
    }

    /// - Throws: `MalformedXML`.
    package static func legalHold(in body: [UInt8]) throws(S3Error) -> Bool {
        let root = try Self.root(of: body, named: "LegalHold")
        guard let isOn = LockHeaders.legalHold(root["Status"]) else { throw S3Error(.malformedXML) }
        return isOn
    }

    package static func write(_ configuration: LockConfiguration) -> [UInt8] {
        XMLWriter.document("ObjectLockConfiguration") { writer in
            writer.element("ObjectLockEnabled", "Enabled")
            guard let rule = configuration.defaultRetention else { return }
            writer.element("Rule") { writer in
                writer.element("DefaultRetention") { writer in
                    writer.element("Mode", rule.mode.name)
                    writer.element(rule.isInYears ? "Years" : "Days", String(rule.count))
                }
            }
        }
    }

    package static func write(_ retention: Retention) -> [UInt8] {
        XMLWriter.document("Retention") { writer in
            writer.element("Mode", retention.mode.name)
            writer.element("RetainUntilDate", retention.date)
        }
    }

    package static func write(legalHold isOn: Bool) -> [UInt8] {
        XMLWriter.document("LegalHold") { $0.element("Status", LockHeaders.status(isOn)) }
    }

    /// Some SDKs name the root as the type of the API, with the prefix `ObjectLock`.
    private static func root(of body: [UInt8], named name: String) throws(S3Error) -> XMLNode {
        guard !body.isEmpty else { throw S3Error(.missingRequestBody) }
        let root = try XMLNode(parsing: body)
        guard root.name == name || root.name == "ObjectLock" + name else { throw S3Error(.malformedXML) }
        return root
    }

    /// Refuses unknown and repeated elements: ignoring one could protect less than expected.
    private static func check(_ node: XMLNode, hasOnly known: Set<String>) throws(S3Error) {
        let names = node.children.map(\.name)
        if let name = names.first(where: { $0.contains("EventHold") }) {
            throw .notImplemented("An event hold (the element \(name))")
        }
        guard known.isSuperset(of: names), Set(names).count == names.count else { throw S3Error(.malformedXML) }
    }
}
