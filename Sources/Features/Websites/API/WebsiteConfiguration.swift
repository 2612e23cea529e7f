import S3Gateway
import S3Protocol
import StoreModel

/// The website configuration of a bucket: the document of PutBucketWebsite.
///
/// Source: S3 API Reference, "PutBucketWebsite"; S3 User Guide, "Configuring a webpage redirect".
struct WebsiteConfiguration: Hashable, Sendable {
    /// The routing rules of one configuration, as in S3.
    static let rulesMax = 50

    /// The get, the put and the deletion of the document.
    static let documentType = BucketDocumentType.xml(
        .website,
        subresource: "website",
        policyName: "BucketWebsite",
        missing: .noSuchWebsiteConfiguration
    ) { body throws(S3Error) in try WebsiteConfiguration(parsing: body).document }

    /// The target of all requests; if it is set, the other properties are empty.
    private(set) var redirectOfAll: Redirect?
    /// What is appended to a path that is empty or ends with a slash; it has no slash.
    private(set) var indexSuffix: String?
    /// The key of the page that answers with the statuses 403 and 404.
    private(set) var errorKey: ObjectKey?
    /// The first rule that matches applies.
    private(set) var rules: [RoutingRule] = []

    /// - Throws: `MalformedXML`, `InvalidArgument` or `InvalidRequest`, as S3 does.
    init(parsing document: [UInt8]) throws(S3Error) {
        let root = try XMLNode(parsing: document)
        guard root.name == "WebsiteConfiguration" else { throw S3Error(.malformedXML) }
        try root.checkChildren(among: ["RedirectAllRequestsTo", "IndexDocument", "ErrorDocument", "RoutingRules"])
        if let node = root.child("RedirectAllRequestsTo") {
            guard root.children.count == 1 else {
                throw .invalidArgument(
                    "RedirectAllRequestsTo cannot be provided in conjunction with other Routing Rules.",
                    "RedirectAllRequestsTo",
                    "not null"
                )
            }
            try node.checkChildren(among: ["HostName", "Protocol"])
            guard node["HostName"] != nil else { throw S3Error(.malformedXML) }
            self.redirectOfAll = try Redirect(node)
            return
        }
        guard let index = root.child("IndexDocument") else {
            throw .invalidArgument(
                "A value for IndexDocument Suffix must be provided if RedirectAllRequestsTo is empty",
                "IndexDocument",
                "null"
            )
        }
        try index.checkChildren(among: ["Suffix"])
        try self.set(indexSuffix: index["Suffix"] ?? "")
        if let error = root.child("ErrorDocument") {
            try error.checkChildren(among: ["Key"])
            try self.set(errorKey: error["Key"] ?? "")
        }
        if let rules = root.child("RoutingRules") { self.rules = try Self.rules(in: rules) }
    }

    /// A configuration with these documents, and with the routing rules of `old`.
    ///
    /// - Throws: `InvalidArgument`.
    init(indexSuffix: String, errorKey: String?, keepingRulesOf old: WebsiteConfiguration?) throws(S3Error) {
        try self.set(indexSuffix: indexSuffix)
        if let errorKey { try self.set(errorKey: errorKey) }
        self.rules = old?.rules ?? []
    }

    private mutating func set(indexSuffix text: String) throws(S3Error) {
        guard ObjectKey(text) != nil, !text.utf8.contains(UInt8(ascii: "/")) else {
            throw .invalidArgument("The IndexDocument Suffix is not well formed", "IndexDocument", text)
        }
        self.indexSuffix = text
    }

    private mutating func set(errorKey text: String) throws(S3Error) {
        guard let key = ObjectKey(text) else {
            throw .invalidArgument("The ErrorDocument Key is not well formed", "ErrorDocument", text)
        }
        self.errorKey = key
    }

    private static func rules(in node: XMLNode) throws(S3Error) -> [RoutingRule] {
        guard !node.children.isEmpty else { throw S3Error(.malformedXML) }
        guard node.children.count <= Self.rulesMax else {
            throw S3Error(
                .invalidRequest,
                "\(node.children.count) routing rules provided, the number of routing rules in a website "
                    + "configuration is limited to \(Self.rulesMax)."
            )
        }
        return try node.children.map(RoutingRule.init)
    }

    /// The XML that is stored, and that GetBucketWebsite returns.
    var document: [UInt8] {
        XMLWriter.document("WebsiteConfiguration") { writer in
            if let redirect = self.redirectOfAll { writer.element("RedirectAllRequestsTo", content: redirect.write) }
            if let suffix = self.indexSuffix { writer.element("IndexDocument") { $0.element("Suffix", suffix) } }
            if let key = self.errorKey { writer.element("ErrorDocument") { $0.element("Key", key.description) } }
            guard !self.rules.isEmpty else { return }
            writer.element("RoutingRules") { writer in
                for rule in self.rules { writer.element("RoutingRule", content: rule.write) }
            }
        }
    }

    /// The first rule for a path without its leading slash; `status` is that of its error, or nil before it is read.
    func rule(for path: ArraySlice<UInt8>, after status: Int?) -> RoutingRule? {
        self.rules.first { $0.errorStatus == status && path.starts(with: ($0.keyPrefix ?? "").utf8) }
    }
}

extension XMLNode {
    /// The first child with this name.
    func child(_ name: String) -> XMLNode? { self.children.first { $0.name == name } }

    /// Throws `MalformedXML` if a child has another name than these, or if two children have the same one.
    func checkChildren(among names: [String]) throws(S3Error) {
        guard names.count(where: { self.child($0) != nil }) == self.children.count else { throw S3Error(.malformedXML) }
    }
}
