import Foundation
import S3Gateway
import S3Protocol
import TestSupport
import Testing

/// Elements of errors besides code and message.
@Suite(.sockets)
struct ErrorElementsTests {
    private typealias Headers = KeyValuePairs<String, String>

    /// The elements in docs/reference/errors.md, by code.
    private static func listed() throws -> [String: [String]] {
        let page = URL(filePath: #filePath).resolvingSymlinksInPath().deletingLastPathComponent()
            .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
            .deletingLastPathComponent().appending(path: "docs/reference/errors.md")
        var elements: [String: [String]] = [:]
        for line in try String(contentsOf: page, encoding: .utf8).split(separator: "\n") {
            let cells = line.split(separator: "|")
            guard line.hasPrefix("| `"), cells.count == 2 else { continue }
            let names = cells[1].matches(of: /`([\w-]+)`/).map { String($0.1) }
            for code in cells[0].matches(of: /`(\w+)`/) { elements[String(code.1)] = names }
        }
        return elements
    }

    /// Sends a request and compares the elements of the error, in order.
    private static func expect(
        _ code: String,
        _ elements: [String],
        _ server: TestServer,
        _ method: String,
        _ target: String,
        _ headers: Headers = [:],
        body: String = ""
    ) async throws {
        let response = try await server.send(method, target, headers, body: Array(body.utf8))
        let names = try XMLNode(parsing: response.body).children.map(\.name)
        #expect(response.code == code, "\(method) \(target)")
        #expect(names == ["Code", "Message"] + elements + ["RequestId", "HostId"], "\(code)")
        let listed = try Self.listed()[code] ?? []
        #expect(Set(elements).subtracting(listed) == [], "docs/reference/errors.md, \(code)")
    }

    @Test("Errors about buckets and requests have exactly the elements of S3")
    func buckets() async throws {
        try await TestServer.run { server async throws in
            for (method, target, code) in [
                ("GET", "/none", "NoSuchBucket"), ("GET", "/src?policy", "NoSuchBucketPolicy"),
                ("GET", "/src?tagging", "NoSuchTagSet"), ("PUT", "/A_b", "InvalidBucketName"),
                ("DELETE", "/src", "BucketNotEmpty"),
            ] {
                try await Self.expect(code, ["BucketName"], server, method, target)
            }
            let method = ["Method", "ResourceType"]
            try await Self.expect("MethodNotAllowed", method, server, "DELETE", "/")
            try await Self.expect("MethodNotAllowed", method, server, "PATCH", "/src/o")
            let argument = ["ArgumentName", "ArgumentValue"]
            try await Self.expect("InvalidArgument", argument, server, "GET", "/?max-buckets=0")
            let header = ["MissingHeaderName"]
            try await Self.expect("MissingSecurityHeader", header, server, "PUT", "/src?acl")
            let tag = "<Tag><Key>a</Key><Value>b</Value></Tag>"
            let tags = "<Tagging><TagSet>\(tag)\(tag)</TagSet></Tagging>"
            let key = ["TagKey"]
            try await Self.expect("InvalidTag", key, server, "PUT", "/src?tagging", body: tags)
        }
    }

    @Test("Errors about objects have exactly the elements of S3")
    func objects() async throws {
        try await TestServer.run { server async throws in
            let long = "/src/" + String(repeating: "k", count: 1_025)
            let parts = ["PartNumberRequested", "ActualPartCount"]
            for (code, elements, target) in [
                ("NoSuchKey", ["Key"], "/src/none"),
                ("NoSuchUpload", ["UploadId"], "/src/o?uploadId=x"),
                ("InvalidPartNumber", parts, "/src/o?partNumber=2"),
                ("KeyTooLongError", ["Size", "MaxSizeAllowed"], long),
            ] {
                try await Self.expect(code, elements, server, "GET", target)
            }
            for (code, elements, name, value) in [
                ("InvalidDigest", ["Content-MD5"], "Content-MD5", "x"),
                ("BadDigest", ["ExpectedDigest", "CalculatedDigest"], "Content-MD5", "XrY7u+Ae7tCTyyK7j1rNww=="),
                ("InvalidStorageClass", ["StorageClassRequested"], "x-amz-storage-class", "NONE"),
                ("PreconditionFailed", ["Condition"], "If-None-Match", "*"),
                ("NotImplemented", ["Header"], "x-amz-object-lock-event-hold", "ON"),
                ("NotImplemented", ["Header", "additionalMessage"], "If-None-Match", "x"),
            ] {
                let headers = [name: value] as Headers
                try await Self.expect(code, elements, server, "PUT", "/src/o", headers, body: "a")
            }
            let range = ["Range": "bytes=99-"] as Headers
            let sizes = ["ActualObjectSize", "RangeRequested"]
            try await Self.expect("InvalidRange", sizes, server, "GET", "/src/o", range)
        }
    }
}
