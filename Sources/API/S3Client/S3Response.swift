package import S3Protocol

/// A successful response.
package struct S3Response: Sendable {
    package let status: Int
    /// All headers in their order, with names in lower case.
    package let fields: [HeaderField]
    /// Empty for the download of an object.
    let body: [UInt8]

    /// The body of a small response, such as an XML document.
    package var text: String { String(decoding: self.body, as: UTF8.self) }

    /// The value of a header; the name is not case-sensitive.
    package subscript(header name: String) -> String? { self.fields.first(name.lowercased()) }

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
        guard let root = try? XMLNode(parsing: self.body, limits: .remote) else {
            throw S3Failure(unreadable: self.status)
        }
        return root
    }
}
