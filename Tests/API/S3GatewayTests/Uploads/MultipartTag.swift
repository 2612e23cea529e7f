import Cryptography
import StoreModel

/// The ETag of a multipart object.
enum MultipartTag {
    /// The MD5 of the parts' MD5s and the number of parts; nil if an ETag is not hexadecimal.
    static func text(of etags: [String]) -> String? {
        var hash = Digest(.md5)
        for etag in etags {
            guard let digest = Hexadecimal.bytes(etag) else { return nil }
            hash.update(digest)
        }
        return "\(Hexadecimal.text(hash.finalize()))-\(etags.count)"
    }
}
