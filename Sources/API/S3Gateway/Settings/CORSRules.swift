package import HTTPServer
import NIOHTTP1
import ObjectStore
package import S3Protocol
import StoreModel

/// CORS rules of a bucket: which requests browsers may send for pages of other sites.
///
/// Source: S3 User Guide, "Using cross-origin resource sharing (CORS)"; Fetch Standard, section 3.2.
struct CORSRules: Hashable, Sendable {
    /// An origin or the name of a header, with one `*` at most.
    struct Pattern: Hashable, Sendable {
        let text: String
        private let prefix: [UInt8]
        /// What follows the `*`; nil without one.
        private let suffix: [UInt8]?

        init(_ text: String, ignoringCase: Bool) {
            self.text = text
            let parts = Array((ignoringCase ? text.lowercased() : text).utf8).split(
                separator: 0x2A,
                maxSplits: 1,
                omittingEmptySubsequences: false
            )
            self.prefix = Array(parts[0])
            self.suffix = parts.count == 2 ? Array(parts[1]) : nil
        }

        /// - Complexity: the length of the pattern.
        func matches(_ bytes: [UInt8]) -> Bool {
            guard let suffix = self.suffix else { return bytes == self.prefix }
            return bytes.count >= self.prefix.count + suffix.count && bytes.starts(with: self.prefix)
                && bytes.suffix(suffix.count).elementsEqual(suffix)
        }
    }

    struct Rule: Hashable, Sendable {
        var id: String?
        var origins: [Pattern] = []
        var methods: [String] = []
        var headers: [Pattern] = []
        var exposed: [String] = []
        var maxAgeSeconds: Int?
    }

    /// Source: S3 API Reference, "PutBucketCors".
    private static let rulesMax = 100
    /// Maximum number of headers that a preflight request may name: no request can have more.
    private static let headersMax = 256
    private static let methods: Set<String> = ["GET", "PUT", "HEAD", "POST", "DELETE"]

    private(set) var rules: [Rule] = []

    init(parsing document: [UInt8]) throws(S3Error) {
        let root = try XMLNode(parsing: document)
        guard root.name == "CORSConfiguration", !root.children.isEmpty else { throw S3Error(.malformedXML) }
        guard root.children.count <= Self.rulesMax else { throw .tooMany("rules", atMost: Self.rulesMax) }
        for node in root.children { self.rules.append(try Self.rule(node)) }
    }

    private static func rule(_ node: XMLNode) throws(S3Error) -> Rule {
        guard node.name == "CORSRule" else { throw S3Error(.malformedXML) }
        var rule = Rule()
        for child in node.children {
            switch child.name {
            case "ID": rule.id = child.text
            case "AllowedOrigin": rule.origins.append(try Self.pattern(child.text))
            case "AllowedMethod":
                guard Self.methods.contains(child.text) else {
                    throw S3Error(
                        .invalidRequest,
                        "Found unsupported HTTP method in CORS config. Unsupported method is " + child.text
                    )
                }
                rule.methods.append(child.text)
            case "AllowedHeader":
                rule.headers.append(try Self.pattern(child.text, ignoringCase: true))
            case "ExposeHeader": rule.exposed.append(try Self.headerName(child.text))
            case "MaxAgeSeconds":
                guard let seconds = Int(child.text), seconds >= 0 else { throw S3Error(.malformedXML) }
                rule.maxAgeSeconds = seconds
            default: throw S3Error(.malformedXML)
            }
        }
        guard !rule.origins.isEmpty, !rule.methods.isEmpty else { throw S3Error(.malformedXML) }
        guard (rule.id ?? "").count <= 255 else { throw .tooMany("characters in an ID", atMost: 255) }
        return rule
    }

    private static func pattern(_ text: String, ignoringCase: Bool = false) throws(S3Error) -> Pattern {
        guard text.utf8.count(where: { $0 == 0x2A }) <= 1 else {
            throw S3Error(
                .invalidRequest,
                "AllowedOrigin or AllowedHeader \"\(text)\" can not have more than one wildcard."
            )
        }
        // S3 stores an empty origin, which Terraform writes, and which matches no page.
        return Pattern(text.isEmpty ? text : try Self.headerValue(text), ignoringCase: ignoringCase)
    }

    /// A value that will be part of a header: no control characters.
    private static func headerValue(_ text: String) throws(S3Error) -> String {
        guard !text.isEmpty, text.utf8.allSatisfy({ (0x20..<0x7F).contains($0) }) else { throw S3Error(.malformedXML) }
        return text
    }

    private static func headerName(_ text: String) throws(S3Error) -> String {
        guard !text.contains("*") else {
            throw S3Error(
                .invalidRequest,
                "ExposeHeader \"\(text)\" contains wildcard. We currently do not support wildcard "
                    + "for ExposeHeader."
            )
        }
        return try Self.headerValue(text)
    }

    var document: [UInt8] {
        XMLWriter.document("CORSConfiguration") { writer in
            for rule in self.rules {
                writer.element("CORSRule") { writer in
                    writer.element("ID", ifPresent: rule.id)
                    for origin in rule.origins { writer.element("AllowedOrigin", origin.text) }
                    for method in rule.methods { writer.element("AllowedMethod", method) }
                    for header in rule.headers { writer.element("AllowedHeader", header.text) }
                    writer.element("MaxAgeSeconds", ifPresent: rule.maxAgeSeconds.map(String.init))
                    for header in rule.exposed { writer.element("ExposeHeader", header) }
                }
            }
        }
    }

    /// The response headers that allow a browser to pass the response to the page; nil if no rule matches.
    ///
    /// `headers` are those that a preflight request names.
    func responseHeaders(origin: String, method: String, headers: [String] = []) -> ResponseHeaders? {
        guard method.isASCII, headers.count <= Self.headersMax else { return nil }
        let site = Array(origin.utf8)
        let names = headers.map { Array($0.lowercased().utf8) }
        for rule in self.rules where rule.methods.contains(method) {
            guard let pattern = rule.origins.first(where: { $0.matches(site) }),
                names.allSatisfy({ name in rule.headers.contains { $0.matches(name) } })
            else { continue }
            let isOpen = pattern.text == "*"
            var response: ResponseHeaders = [
                "Access-Control-Allow-Origin": isOpen ? "*" : origin,
                "Access-Control-Allow-Methods": rule.methods.joined(separator: ", "),
                "Vary": "Origin, Access-Control-Request-Headers, Access-Control-Request-Method",
            ]
            if !isOpen { response.add(name: "Access-Control-Allow-Credentials", value: "true") }
            if !headers.isEmpty {
                let list = headers.map { $0.lowercased() }.joined(separator: ", ")
                response.add(name: "Access-Control-Allow-Headers", value: list)
            }
            if !rule.exposed.isEmpty {
                let names = rule.exposed.joined(separator: ", ")
                response.add(name: "Access-Control-Expose-Headers", value: names)
            }
            if let seconds = rule.maxAgeSeconds {
                response.add(name: "Access-Control-Max-Age", value: String(seconds))
            }
            return response
        }
        return nil
    }
}

extension BucketOperations {
    /// Responds to the preflight request that a browser sends before a page's request.
    ///
    /// With `usesDefaults` the ``DefaultOrigins`` apply to a bucket without rules.
    package func preflight(_ request: GatewayRequest, usesDefaults: Bool = true) async throws(S3Error)
        -> GatewayResponse
    {
        guard let origin = request.headers.first("origin") else {
            throw S3Error(.badRequest, "Insufficient information. Origin request header needed.")
        }
        let method = request.headers.first("access-control-request-method")
        let headers = Self.requestedHeaders(request)
        var rules: CORSRules? = nil
        var problem: String = "CORS is not enabled for this bucket."
        do throws(S3Error) { rules = try await self.corsRules(request) } catch  where error.code == .noSuchBucket {
            problem = "Bucket not found"
        }
        guard let rules else {
            guard usesDefaults, var response = self.defaultOrigins.responseHeaders(origin: origin) else {
                throw S3Error(
                    .accessForbidden,
                    "CORSResponse: \(problem)",
                    [.init("Method", method ?? "OPTIONS"), .init("ResourceType", "BUCKET")]
                )
            }
            response.add(name: "Access-Control-Allow-Methods", value: "GET, HEAD, PUT, POST, DELETE")
            if !headers.isEmpty {
                response.add(name: "Access-Control-Allow-Headers", value: headers.joined(separator: ", "))
            }
            return .empty(.noContent, headers: response)
        }
        guard let method else {
            throw S3Error(.badRequest, "Invalid Access-Control-Request-Method: null")
        }
        guard let response = rules.responseHeaders(origin: origin, method: method, headers: headers) else {
            throw S3Error(
                .accessForbidden,
                "CORSResponse: This CORS request is not allowed. This is usually because the "
                    + "evalution of Origin, request method / Access-Control-Request-Method or "
                    + "Access-Control-Request-Headers are not whitelisted by the resource's CORS " + "spec.",
                Self.elements(request, method: method)
            )
        }
        return .empty(.ok, headers: response)
    }

    private static func requestedHeaders(_ request: GatewayRequest) -> [String] {
        (request.headers.first("access-control-request-headers") ?? "").split(separator: ",").map {
            String($0.filter { !$0.isWhitespace })
        }.filter { !$0.isEmpty }
    }

    private static func elements(_ request: GatewayRequest, method: String) -> [S3Error.Element] {
        [
            S3Error.Element("Method", method),
            S3Error.Element("ResourceType", request.resource.key == nil ? "BUCKET" : "OBJECT"),
        ]
    }

    /// The CORS headers of a response; none for requests that are not from a page.
    ///
    /// If the rules cannot be read there are none either: the browser then withholds the response. With
    /// `usesDefaults` the ``DefaultOrigins`` apply to a bucket without rules.
    package func corsHeaders(_ request: GatewayRequest, usesDefaults: Bool = true) async -> ResponseHeaders {
        guard !request.method.isOptions, let origin = request.headers.first("origin") else { return ResponseHeaders() }
        var rules: CORSRules?
        do throws(S3Error) { rules = try await self.corsRules(request) } catch {
            guard error.code == .noSuchBucket else { return ResponseHeaders() }
        }
        guard let rules else { return self.defaultOrigins.responseHeaders(origin: usesDefaults ? origin : nil) ?? [:] }
        // Some clients name the method and the headers in the request itself.
        let method = request.headers.first("access-control-request-method")
        return rules.responseHeaders(
            origin: origin,
            method: method ?? request.method.rawValue,
            headers: Self.requestedHeaders(request)
        ) ?? [:]
    }

    private func corsRules(_ request: GatewayRequest) async throws(S3Error) -> CORSRules? {
        guard request.resource.bucket != nil else { return nil }
        guard let document = try await self.bucket(request).settings[.cors] else { return nil }
        return try CORSRules(parsing: document)
    }
}
