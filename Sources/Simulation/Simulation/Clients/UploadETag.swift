import Cryptography
import StoreModel

/// The ETag of a multipart object, computed from the S3 documentation, independently of the store.
enum UploadETag {
    static func of(_ parts: [String]) -> String {
        var digest = Digest(.md5)
        for part in parts { digest.update(Hexadecimal.bytes(part) ?? []) }
        return "\(Hexadecimal.text(digest.finalize()))-\(parts.count)"
    }
}
