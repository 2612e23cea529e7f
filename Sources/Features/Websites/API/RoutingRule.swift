import S3Protocol
import StoreModel

/// A routing rule of a web site: the requests that it matches, and where it redirects them.
///
/// Source: S3 API Reference, "RoutingRule".
struct RoutingRule: Hashable, Sendable {
    /// The start of the paths that match, without the leading slash; nil matches all.
    private(set) var keyPrefix: String?
    /// The status of the error after which the rule applies, 400 to 599; nil applies it before any read.
    private(set) var errorStatus: Int?
    let redirect: Redirect

    init(_ node: XMLNode) throws(S3Error) {
        try node.checkChildren(among: ["Condition", "Redirect"])
        guard node.name == "RoutingRule", let redirect = node.child("Redirect") else { throw S3Error(.malformedXML) }
        self.redirect = try Redirect(redirect)
        guard let condition = node.child("Condition") else { return }
        try condition.checkChildren(among: ["KeyPrefixEquals", "HttpErrorCodeReturnedEquals"])
        guard !condition.children.isEmpty else {
            throw S3Error(
                .invalidRequest,
                "Condition cannot be empty. To redirect all requests without a condition, the condition element "
                    + "shouldn't be present."
            )
        }
        self.keyPrefix = try condition.keyText("KeyPrefixEquals")
        self.errorStatus = try condition.status(
            "HttpErrorCodeReturnedEquals",
            in: 400...599,
            of: "error code",
            valid: "4XX or 5XX"
        )
    }

    func write(to writer: inout XMLWriter) {
        if self.keyPrefix != nil || self.errorStatus != nil {
            writer.element("Condition") { writer in
                writer.element("HttpErrorCodeReturnedEquals", ifPresent: self.errorStatus.map(String.init))
                writer.element("KeyPrefixEquals", ifPresent: self.keyPrefix)
            }
        }
        writer.element("Redirect", content: self.redirect.write)
    }
}

/// The target of a redirect; each part that is nil stays as the request has it.
///
/// Source: S3 API Reference, "Redirect".
struct Redirect: Hashable, Sendable {
    /// The longest host with its port and path, in bytes.
    private static let hostBytesMax = 1_024

    /// A host, perhaps with a port and a path.
    ///
    /// It cannot be empty, so the path of a request never becomes the host.
    let host: String?
    /// `http` or `https`.
    let scheme: String?
    /// 301 to 399; nil stands for 301.
    let status: Int?
    /// Replaces the whole path.
    let key: String?
    /// Replaces the part of the path that the rule has matched.
    let keyPrefix: String?

    init(_ node: XMLNode) throws(S3Error) {
        try node.checkChildren(among: [
            "HostName", "Protocol", "HttpRedirectCode", "ReplaceKeyWith", "ReplaceKeyPrefixWith",
        ])
        guard !node.children.isEmpty else { throw S3Error(.malformedXML) }
        self.host = node["HostName"]
        self.scheme = node["Protocol"]
        self.status = try node.status("HttpRedirectCode", in: 301...399, of: "redirect code", valid: "3XX except 300")
        self.key = try node.keyText("ReplaceKeyWith")
        self.keyPrefix = try node.keyText("ReplaceKeyPrefixWith")
        guard [nil, "http", "https"].contains(self.scheme) else {
            throw S3Error(
                .invalidRequest,
                "Invalid protocol, protocol can be http or https. If not defined the protocol will be selected "
                    + "automatically."
            )
        }
        guard self.key == nil || self.keyPrefix == nil else {
            throw S3Error(.invalidRequest, "You can only define ReplaceKeyPrefix or ReplaceKey but not both.")
        }
        if let host = self.host, !Self.isHost(host) {
            throw .invalidArgument(
                "Invalid HostName (valid: a host, perhaps with a port and a path).",
                "HostName",
                host
            )
        }
    }

    private static func isHost(_ text: String) -> Bool {
        text.utf8.count <= Self.hostBytesMax && text.isASCII
            && text.wholeMatch(of: /([A-Za-z0-9_][A-Za-z0-9._-]*|\[[0-9A-Fa-f:.]+\])(:[0-9]{1,5})?(\/[!-~]*)?/) != nil
    }

    func write(to writer: inout XMLWriter) {
        writer.element("HostName", ifPresent: self.host)
        writer.element("HttpRedirectCode", ifPresent: self.status.map(String.init))
        writer.element("Protocol", ifPresent: self.scheme)
        writer.element("ReplaceKeyPrefixWith", ifPresent: self.keyPrefix)
        writer.element("ReplaceKeyWith", ifPresent: self.key)
    }

    /// The absolute URL to which a request is redirected; its rule has matched the first `matchedBytes` of its path.
    ///
    /// A stored replacement may have a query or a fragment, as in `#!/`. The request's path is percent-encoded.
    func location(for address: SiteAddress, matchedBytes: Int) -> String {
        let stored = SiteAddress.escaped(self.key ?? self.keyPrefix ?? "")
        let rest = self.key != nil ? [] : address.path.dropFirst(self.keyPrefix == nil ? 0 : matchedBytes)
        let path = stored + PercentEncoding.encode(rest, escapingSlash: false)
        let query = path.utf8.contains(where: "?#".utf8.contains) ? "" : address.query
        return "\(self.scheme ?? address.scheme)://\(self.host ?? address.authority)/\(path)\(query)"
    }
}

extension XMLNode {
    /// The text of a child that holds a key or a part of one; nil if there is no such child.
    fileprivate func keyText(_ name: String) throws(S3Error) -> String? {
        guard let text = self[name] else { return nil }
        guard text.utf8.count <= Limit.keyBytes else { throw S3Error(.keyTooLong) }
        return text
    }

    /// The HTTP status in a child; nil if there is no such child.
    fileprivate func status(
        _ name: String,
        in range: ClosedRange<Int>,
        of kind: String,
        valid: String
    ) throws(S3Error) -> Int? {
        guard let text = self[name] else { return nil }
        guard text.hasOnlyDigits, let status = Int(text), range.contains(status) else {
            throw S3Error(
                .invalidRequest,
                "The provided HTTP \(kind) (\(text)) is not valid. Valid codes are \(valid)."
            )
        }
        return status
    }
}
