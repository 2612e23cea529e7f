import S3Protocol
import StoreModel
import Testing

@testable import WebsitesAPI

struct WebsiteConfigurationTests {
    private static let index = "<IndexDocument><Suffix>index.html</Suffix></IndexDocument>"

    private static func parse(_ content: String) throws(S3Error) -> WebsiteConfiguration {
        try WebsiteConfiguration(parsing: Array("<WebsiteConfiguration>\(content)</WebsiteConfiguration>".utf8))
    }

    private static func rules(_ redirect: String, if condition: String? = nil, count: Int = 1) -> String {
        let rule = (condition.map { "<Condition>\($0)</Condition>" } ?? "") + "<Redirect>\(redirect)</Redirect>"
        let all = String(repeating: "<RoutingRule>\(rule)</RoutingRule>", count: count)
        return "\(Self.index)<RoutingRules>\(all)</RoutingRules>"
    }

    private static func address(_ target: String, host: String = "blog.localhost:7334") -> SiteAddress? {
        let path = PercentEncoding.decode(target.utf8.prefix { $0 != UInt8(ascii: "?") })
        return path.flatMap { SiteAddress(isSecure: false, host: host, path: $0, target: target) }
    }

    @Test(
        "A configuration that S3 refuses, or whose host a path could complete, is refused",
        arguments: [
            ("", S3Error.Code.invalidArgument),
            (Self.index + Self.index, .malformedXML),
            (Self.index + "<Other/>", .malformedXML),
            ("<IndexDocument><Suffix>a/b</Suffix></IndexDocument>", .invalidArgument),
            ("<IndexDocument><Suffix/></IndexDocument>", .invalidArgument),
            (Self.index + "<ErrorDocument><Key/></ErrorDocument>", .invalidArgument),
            (Self.index + "<RedirectAllRequestsTo><HostName>a</HostName></RedirectAllRequestsTo>", .invalidArgument),
            ("<RedirectAllRequestsTo><Protocol>https</Protocol></RedirectAllRequestsTo>", .malformedXML),
            (Self.index + "<RoutingRules/>", .malformedXML),
            (Self.rules(""), .malformedXML),
            (Self.rules("<Protocol>https</Protocol>", if: ""), .invalidRequest),
            (Self.rules("<Protocol>https</Protocol>", count: 51), .invalidRequest),
            (Self.rules("<Protocol>javascript</Protocol>"), .invalidRequest),
            (Self.rules("<HttpRedirectCode>300</HttpRedirectCode>"), .invalidRequest),
            (Self.rules("<ReplaceKeyWith>a</ReplaceKeyWith><ReplaceKeyPrefixWith/>"), .invalidRequest),
            (Self.rules("<HostName/>"), .invalidArgument),
            (Self.rules("<HostName>/</HostName>"), .invalidArgument),
            (Self.rules("<HostName>a&#13;&#10;b: c</HostName>"), .invalidArgument),
        ]
    )
    func refusals(content: String, code: S3Error.Code) {
        #expect(#expect(throws: S3Error.self) { try Self.parse(content) }?.code == code)
    }

    @Test("The stored document means what was sent")
    func roundTrip() throws {
        let redirect =
            "<HostName>a.example:8443/b</HostName><HttpRedirectCode>307</HttpRedirectCode><ReplaceKeyPrefixWith/>"
        let condition = "<KeyPrefixEquals>&lt;\(String(repeating: "ä", count: 400))</KeyPrefixEquals>"
        let sent = try Self.parse(
            Self.rules(redirect, if: condition, count: 50) + "<ErrorDocument><Key>e/4</Key></ErrorDocument>"
        )
        #expect(try WebsiteConfiguration(parsing: sent.document) == sent)
        #expect(sent.rules.count == 50 && sent.rules[0].redirect.keyPrefix == "")
    }

    @Test(
        "A rule replaces what it names, keeps its own delimiters, and escapes the request's path",
        arguments: [
            ("<ReplaceKeyPrefixWith>new/</ReplaceKeyPrefixWith>", "/old/a%20b%3F?x=1", "/new/a%20b%3F?x=1"),
            ("<ReplaceKeyPrefixWith/>", "/old//a", "//a"),
            ("<ReplaceKeyPrefixWith>#!/</ReplaceKeyPrefixWith>", "/old/a?x=1", "/#!/a"),
            ("<ReplaceKeyWith>ä b?c</ReplaceKeyWith>", "/old/a?x=1", "/%C3%A4%20b?c"),
            ("<HttpRedirectCode>302</HttpRedirectCode>", "/old/%0D%0A?<\"'>", "/old/%0D%0A?%3C%22%27%3E"),
        ]
    )
    func locations(redirect: String, target: String, path: String) throws {
        let configuration = try Self.parse(Self.rules(redirect, if: "<KeyPrefixEquals>old/</KeyPrefixEquals>"))
        let address = try #require(Self.address(target))
        #expect(configuration.rule(for: address.path, after: 404) == nil)
        let rule = try #require(configuration.rule(for: address.path, after: nil))
        #expect(rule.redirect.location(for: address, matchedBytes: 4) == "http://blog.localhost:7334" + path)
    }

    @Test("No path makes the redirect to a folder leave the host, or puts markup or a line break into it")
    func folders() throws {
        let pieces = ["/", "%2F", "%5C", "\\", "a.example", "@", ":", ".", "%0A", "%09", "<", "\"", "%23", "?", "ä"]
        for first in pieces {
            for second in pieces {
                for third in pieces {
                    let address = try #require(Self.address("/" + first + second + third))
                    guard !address.isFolder else { continue }
                    let location = address.folderLocation
                    #expect(location.hasPrefix("/") && !location.hasPrefix("//"))
                    #expect(location.utf8.allSatisfy { (0x21...0x7E).contains($0) && !"\\<>\"#".utf8.contains($0) })
                    #expect(Self.address(location)?.path == address.path + [UInt8(ascii: "/")])
                }
            }
        }
    }

    @Test("A header Host with more than a name and a port names no site")
    func hosts() {
        #expect(Self.address("/", host: "Blog.Localhost.:80")?.authority == "blog.localhost:80")
        for host in ["", ":80", "a:b", "a:80@b", "a:80/b", "a@b", "a:99999", "[::1]"] {
            #expect(Self.address("/", host: host) == nil, "\(host)")
        }
    }
}
