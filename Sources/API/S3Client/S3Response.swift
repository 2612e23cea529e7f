import NIOHTTP1
package import S3Protocol

/// A successful response.
package struct S3Response: Sendable {
    package let status: Int
    /// The body of a small response, such as an XML document.
    ///
    /// It is empty for the download of an object.
    package let text: String
    private let headers: HTTPHeaders

    init(_ head: HTTPResponseHead, text: String) {
        self.status = Int(head.status.code)
        self.text = text
        self.headers = head.headers
    }

    /// The value of a header; the name is not case-sensitive.
    package subscript(header name: String) -> String? { self.headers.first(name: name) }

    /// All headers, in their order.
    package var fields: [HeaderField] { self.headers.map { HeaderField($0.name, $0.value) } }

    /// The ETag without quotes.
    ///
    /// It is taken from the header, or for a copy from the body.
    package var etag: String? {
        (self[header: "ETag"] ?? (try? self.document())?["ETag"]).map {
            $0.filter { $0 != "\"" }
        }
    }

    /// The root element of the body.
    ///
    /// - Throws: ``S3Failure`` with the code `MalformedXML` if the body is no complete document.
    package func document() throws(S3Failure) -> XMLNode {
        guard let root = XMLNode(response: self.text) else { throw S3Failure(unreadable: self.status) }
        return root
    }
}

/// An error response of an S3 server.
package struct S3Failure: Error, Hashable, Sendable, CustomStringConvertible {
    package let status: Int
    /// The S3 error code; empty if the response has no body, as the response to a HEAD.
    package let code: String
    package let message: String
    package let requestID: String
    /// The `Retry-After` header, in seconds; nil if there is none.
    package var retryAfter: Int?
    /// The bucket that the error names, if any.
    package private(set) var bucket: String?

    init(status: Int, code: String = "", message: String = "", requestID: String = "") {
        self.status = status
        self.code = code
        self.message = message
        self.requestID = requestID
    }

    init(unreadable status: Int) {
        self.init(status: status, code: "MalformedXML", message: "The response is not valid XML.")
    }

    /// Reads the error from a response body; returns nil if the body contains none.
    ///
    /// An `<Error>` that cannot be parsed still counts as an error.
    init?(status: Int, text: String) {
        guard text.contains("<Error") else { return nil }
        guard let root = XMLNode(response: text) else {
            self.init(unreadable: status)
            return
        }
        guard let error = root.name == "Error" ? root : root.all("Error").first else { return nil }
        self.init(
            status: status,
            code: error["Code"] ?? "",
            message: error["Message"] ?? "",
            requestID: error["RequestId"] ?? ""
        )
        self.bucket = error["BucketName"]
    }

    package var description: String {
        let message = self.message.isEmpty ? "" : ": \(self.message)"
        let request = self.requestID.isEmpty ? "" : " (request \(self.requestID))"
        return "\(self.status) \(self.code)\(message)\(request)"
    }
}

extension XMLNode {
    /// Parses a whole response, whose length `HTTPResponseBody.text(limit:)` has bounded.
    fileprivate init?(response text: String) { try? self.init(parsing: Array(text.utf8), limits: .none) }
}
