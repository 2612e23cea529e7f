import S3Protocol
import StoreModel

/// Values of `x-amz-copy-source`: parsing, formatting and parsing again gives an equal value.
///
/// So authorization sees the bucket, key and version that the client named.
enum CopySourceTarget {
    static func check(_ bytes: [UInt8]) throws {
        let text = String(decoding: bytes, as: UTF8.self)
        guard let source = try? CopySource(parsing: text) else { return }
        try require(BucketName(source.bucket.text) == source.bucket, "invalid bucket name")
        try require(ObjectKey(source.key.description) == source.key, "invalid key")
        let key = PercentEncoding.encode(source.key.bytes)
        let version = source.version.map { "?versionId=" + PercentEncoding.encode($0.utf8) } ?? ""
        for separator in ["/", "%2F"] {
            for start in ["", "/"] {
                let form = "\(start)\(source.bucket)\(separator)\(key)\(version)"
                let again = try CopySource(parsing: form)
                try require(again == source, "the parsed source differs: \(form)")
            }
        }
    }
}
