package import S3Protocol
package import StoreModel

/// An open multipart upload, and the requests that act on it.
///
/// The caller sends the requests, because a command, a salvage and a replication each have their own retries and
/// headers. Source: S3 API Reference, "CreateMultipartUpload" and "CompleteMultipartUpload".
package struct MultipartUpload: Sendable {
    /// A stored part.
    package struct Part: Sendable {
        /// The part number, from 1 to 10,000.
        package let number: Int
        let etag: String
        /// The part's checksum; nil unless the upload has a checksum algorithm.
        let checksum: Checksum?

        package init(_ number: Int, etag: String, checksum: Checksum? = nil) {
            self.number = number
            self.etag = etag
            self.checksum = checksum
        }
    }

    package let id: String
    private let bucket: String
    private let key: String

    /// Creates an upload, runs `body`, and aborts the upload if `body` throws.
    ///
    /// - Parameters:
    ///   - key: The key of the later object.
    ///   - bucket: Its bucket.
    ///   - headers: Its headers.
    ///   - create: Sends the request that creates the upload, and returns the document of the response.
    ///   - abort: Sends the ``abortRequest``. It runs in a task of its own, so that it also follows a cancellation.
    ///   - body: Sends the parts and the completion.
    /// - Returns: the result of `body`.
    /// - Throws: the errors of `create` and `body`; ``S3Failure`` if the response has no upload id.
    package static func run<Value>(
        to key: String,
        in bucket: String,
        headers: [HeaderField],
        create: (S3Request) async throws -> XMLNode?,
        abort: @escaping @Sendable (MultipartUpload) async -> Void,
        body: (MultipartUpload) async throws -> Value
    ) async throws -> Value {
        var request = S3Request(.post, bucket, key)
        request.query = [("uploads", "")]
        request.headers = headers
        // A response without an upload id is an error. If the parts were sent with an empty id, a server could treat
        // each one as an ordinary PUT and overwrite the object with that part.
        guard let id = try await create(request)?["UploadId"], !id.isEmpty else { throw S3Failure(unreadable: 200) }
        let upload = MultipartUpload(id: id, bucket: bucket, key: key)
        do { return try await body(upload) } catch {
            await Task { await abort(upload) }.value
            throw error
        }
    }

    /// The PUT that stores a part, without its body; numbers start at 1.
    package func request(ofPart number: Int) -> S3Request {
        assert((1...Limit.parts).contains(number), "An upload has at most 10,000 parts.")
        var request = self.request(.put)
        request.query.insert(("partNumber", "\(number)"), at: 0)
        return request
    }

    /// The request that joins the parts.
    ///
    /// - Precondition: the numbers of the parts ascend.
    package func completionRequest(of parts: [Part]) -> S3Request {
        assert(zip(parts, parts.dropFirst()).allSatisfy { $0.number < $1.number }, "Parts are listed in their order.")
        let body = XMLWriter.document("CompleteMultipartUpload") { writer in
            for part in parts {
                writer.element("Part") { writer in
                    writer.element("PartNumber", "\(part.number)")
                    writer.element("ETag", part.etag)
                    if let checksum = part.checksum {
                        writer.element("Checksum\(checksum.algorithm.name)", checksum.text)
                    }
                }
            }
        }
        var request = self.request(.post)
        request.body = .document(body)
        return request
    }

    /// The request that deletes the upload and its parts.
    package var abortRequest: S3Request { self.request(.delete) }

    private func request(_ method: S3Request.Method) -> S3Request {
        var request = S3Request(method, self.bucket, self.key)
        request.query = [("uploadId", self.id)]
        return request
    }
}
