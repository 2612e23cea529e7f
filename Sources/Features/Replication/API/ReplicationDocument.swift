package import S3Protocol
package import StoreModel

/// The XML form of the rules of a replication.
///
/// Source: S3, PutBucketReplication.
extension ReplicationSettings {
    private static let root = "ReplicationConfiguration"
    private static let textBytesMax = 255

    private var arn: String { "arn:aws:s3:::\(self.target.bucket)" }

    /// Replaces the rules by those of an XML document, within what the administrator has allowed.
    ///
    /// - Throws: `MalformedXML`, `InvalidArgument`, `AccessDenied`, `NotImplemented`.
    package mutating func readRules(_ body: [UInt8]) throws(S3Error) {
        let document = try XMLNode(parsing: body)
        let elements = document.all("Rule")
        guard document.name == Self.root, !elements.isEmpty else { throw S3Error(.malformedXML) }
        try document.check(hasOnly: ["Role", "Rule"])
        guard elements.count <= Self.rulesMax else {
            throw S3Error(.invalidArgument, "A bucket has at most \(Self.rulesMax) replication rules.")
        }
        var rules: [ReplicationRule] = []
        for element in elements { rules.append(try self.rule(element, number: rules.count + 1)) }
        let role = document["Role"] ?? ""
        guard (rules.map(\.id) + [role]).allSatisfy({ $0.utf8.count <= Self.textBytesMax }),
            Set(rules.map { ExactText($0.id) }).count == rules.count
        else {
            throw S3Error(
                .invalidArgument,
                "IDs must differ; each, and the Role, has at most \(Self.textBytesMax) bytes."
            )
        }
        self.role = role
        self.rules = rules
    }

    private func rule(_ element: XMLNode, number: Int) throws(S3Error) -> ReplicationRule {
        try element.check(hasOnly: [
            "ID", "Priority", "Status", "Prefix", "Filter", "Destination", "DeleteMarkerReplication",
            "DeleteReplication", "ExistingObjectReplication", "SourceSelectionCriteria",
        ])
        guard let destination = element.all("Destination").first, let priority = UInt32(element["Priority"] ?? "0")
        else { throw S3Error(.malformedXML) }
        try destination.check(
            hasOnly: ["Bucket", "Account", "Metrics"]
                + (destination["StorageClass"] == "STANDARD" ? ["StorageClass"] : [])
        )
        guard destination["Bucket"] == self.arn else {
            throw S3Error(.invalidArgument, "An administrator has allowed only the destination \(self.arn).")
        }
        if try element.all("DeleteReplication").first?.isEnabled() == true {
            throw .notImplemented("Replicating the deletion of versions")
        }
        // Existing and encrypted objects are always sent, so a rule cannot be allowed to exclude them.
        let encrypted = element.all("SourceSelectionCriteria").flatMap { $0.all("SseKmsEncryptedObjects") }
        for option in element.all("ExistingObjectReplication") + encrypted where option["Status"] == "Disabled" {
            throw .notImplemented("The status Disabled of \(option.name)")
        }
        let filters = element.all("Filter")
        let conjunctions = filters.flatMap { $0.all("And") }
        for filter in filters { try filter.check(hasOnly: ["Prefix", "And"]) }
        for conjunction in conjunctions { try conjunction.check(hasOnly: ["Prefix"]) }
        // Clients in Go send an empty `Prefix` or `And` beside the real one.
        let places = ([element] + filters + conjunctions).flatMap { $0.all("Prefix") }
        let prefixes = places.map(\.text).filter { !$0.isEmpty }
        guard prefixes.count <= 1, places.allSatisfy(\.children.isEmpty),
            (filters + conjunctions).allSatisfy({ $0.text.allSatisfy(\.isWhitespace) })
        else { throw S3Error(.malformedXML) }
        var rule = ReplicationRule(id: element["ID"].flatMap { $0.isEmpty ? nil : $0 } ?? "rule-\(number)")
        rule.priority = priority
        rule.prefix = Array((prefixes.first ?? "").utf8)
        rule.isEnabled = try element.isEnabled()
        rule.passesDeletions = try element.all("DeleteMarkerReplication").first?.isEnabled() ?? false
        guard rule.prefix.count <= Limit.keyBytes else {
            throw S3Error(.invalidArgument, "A prefix has at most \(Limit.keyBytes) bytes.")
        }
        guard self.allowsDeletions || !rule.passesDeletions else {
            throw S3Error(.accessDenied, "An administrator has not allowed deletions at the target.")
        }
        return rule
    }

    package var document: [UInt8] {
        func status(_ isEnabled: Bool) -> String { isEnabled ? "Enabled" : "Disabled" }
        return XMLWriter.document(Self.root) { writer in
            writer.element("Role", self.role)
            for rule in self.rules {
                writer.element("Rule") { writer in
                    writer.element("ID", rule.id)
                    writer.element("Priority", "\(rule.priority)")
                    writer.element("Filter") {
                        $0.element("Prefix", ifPresent: ObjectKey(rule.prefix)?.description)
                    }
                    writer.element("Status", status(rule.isEnabled))
                    writer.element("Destination") { $0.element("Bucket", self.arn) }
                    writer.element("DeleteMarkerReplication") {
                        $0.element("Status", status(rule.passesDeletions && self.allowsDeletions))
                    }
                }
            }
        }
    }
}

extension XMLNode {
    /// Refuses unknown elements unless they are empty: ignoring an unknown filter would send objects that the owner
    /// meant to exclude.
    fileprivate func check(hasOnly known: [String]) throws(S3Error) {
        guard
            let other = self.children.first(where: {
                !known.contains($0.name) && !($0.children.isEmpty && $0.text.isEmpty)
            })
        else { return }
        throw .notImplemented("The element \(other.name.prefix(64)) of a replication rule")
    }

    fileprivate func isEnabled() throws(S3Error) -> Bool {
        guard ["Enabled", "Disabled"].contains(self["Status"]) else { throw S3Error(.malformedXML) }
        return self["Status"] == "Enabled"
    }
}
