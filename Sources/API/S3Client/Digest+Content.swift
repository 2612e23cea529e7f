package import Cryptography
package import NIOCore

extension Digest {
    /// The MD5 of the buffers that `next` returns, which a request needs before it sends them.
    package static func md5(reading next: () async throws -> ByteBuffer?) async throws -> [UInt8] {
        var digest = Digest(.md5)
        while let buffer = try await next() {
            try Task.checkCancellation()
            unsafe buffer.withUnsafeReadableBytes { unsafe digest.update($0) }
        }
        return digest.finalize()
    }
}
