import Cryptography
import NIOCore
package import S3Protocol

/// An open multipart upload, and the requests that the caller sends to act on it.
///
/// Source: S3 API Reference, "CreateMultipartUpload" and "CompleteMultipartUpload".
package struct MultipartUpload: Sendable {
    /// A stored part; `crc64` is its CRC64NVME in Base64, if the upload has that algorithm.
    package typealias Part = (etag: String, crc64: String?)

    package let id: String
    private let bucket: String
    private let key: String

    /// Creates an upload by calling `send`; `headers` are those of the later object.
    package init(
        to key: String,
        in bucket: String,
        headers: [HeaderField],
        send: (S3Request) async throws -> S3Response
    ) async throws {
        var request = S3Request("POST", bucket, key)
        request.query = [("uploads", "")]
        request.headers = headers
        let response = try await send(request)
        // Without an id, a server could take each part for the whole object.
        guard let id = try response.document()["UploadId"], !id.isEmpty else {
            throw S3Failure(unreadable: response.status)
        }
        self.id = id
        self.bucket = bucket
        self.key = key
    }

    /// The query of the PUT that stores a part; numbers start at 1.
    package func query(ofPart number: Int) -> [(String, String)] {
        [("partNumber", "\(number)"), ("uploadId", self.id)]
    }

    /// The request that joins the parts, which have the numbers 1, 2, 3 and so on.
    package func completionRequest(of parts: [Part]) -> S3Request {
        let body = XMLWriter.document("CompleteMultipartUpload") { writer in
            for (index, part) in parts.enumerated() {
                writer.element("Part") { writer in
                    writer.element("PartNumber", "\(index + 1)")
                    writer.element("ETag", part.etag)
                    writer.element("ChecksumCRC64NVME", ifPresent: part.crc64)
                }
            }
        }
        var request = self.request("POST")
        request.body = ByteBuffer(bytes: body)
        request.bodyHash = Digest.sha256(of: body)
        return request
    }

    /// The request that deletes the upload and its parts.
    package var abortRequest: S3Request { self.request("DELETE") }

    private func request(_ method: String) -> S3Request {
        var request = S3Request(method, self.bucket, self.key)
        request.query = [("uploadId", self.id)]
        return request
    }
}
