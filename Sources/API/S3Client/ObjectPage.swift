package import S3Protocol

/// One page of ListObjectsV2.
package struct ObjectPage {
    /// A bucket, a folder or an object; its JSON is a line of `triolet ls --json`.
    package struct Entry: Encodable {
        /// The whole key of an object, the whole prefix of a folder, or the name of a bucket.
        package let name: String
        /// The size of an object in bytes; nil for a bucket or a folder.
        package var size: UInt64?
        /// The time of the last change in ISO 8601; nil for a folder.
        package var modified: String?

        package init(name: String, size: UInt64? = nil, modified: String? = nil) {
            self.name = name
            self.size = size
            self.modified = modified
        }
    }

    /// The folders and objects, sorted by the bytes of their names.
    package let entries: [Entry]
    /// The continuation token; nil on the last page.
    package let next: String?

    /// The request for the first page, or for the page that follows a continuation token.
    package static func request(in bucket: String, query: [(String, String)], after token: String? = nil) -> S3Request {
        var request = S3Request(.get, bucket)
        request.query = [("list-type", "2"), ("encoding-type", "url")] + query
        if let token { request.query.append(("continuation-token", token)) }
        return request
    }

    package init(_ page: XMLNode) throws(S3Failure) {
        let isEncoded = page["EncodingType"] == "url"
        func decoded(_ name: String?) -> String {
            guard let name, isEncoded else { return name ?? "" }
            let bytes = name.utf8.map { $0 == UInt8(ascii: "+") ? UInt8(ascii: " ") : $0 }
            return String(decoding: PercentEncoding.decode(bytes[...]) ?? bytes, as: UTF8.self)
        }
        let isTruncated = page["IsTruncated"] == "true"
        self.next = isTruncated ? page["NextContinuationToken"] : nil
        guard page.name == "ListBucketResult", !isTruncated || self.next != nil else {
            throw S3Failure(status: 200, code: "MalformedXML", message: "The response is no list of objects.")
        }
        var entries = page.all("CommonPrefixes").map { Entry(name: decoded($0["Prefix"])) }
        entries += page.all("Contents").map {
            Entry(name: decoded($0["Key"]), size: UInt64($0["Size"] ?? ""), modified: $0["LastModified"])
        }
        self.entries = entries.sorted { $0.name.utf8.lexicographicallyPrecedes($1.name.utf8) }
    }
}
