import Cryptography
import NIOCore
import Runtime
import StoreModel

/// Computes the MD5 of a body on a worker thread, while the caller receives and stores more of it.
///
/// MD5 cannot use several cores, so it limits the rate of one upload. It hashes one piece at a time, and keeps no other
/// piece in memory.
struct BodyHasher {
    /// Maximum size of a piece that is hashed on the calling thread, in bytes: it takes 110 us.
    private static let inlineBytes = 64 << 10

    private let environment: Environment
    private var digest = Digest(.md5)
    /// The digest after the piece that a worker thread is hashing.
    private var pending: AsyncPromise<Digest>?

    init(_ environment: Environment) { self.environment = environment }

    /// Waits until the previous piece is hashed, and starts to hash this one.
    mutating func add(_ piece: ByteBuffer) async {
        if let pending = self.pending.take() { self.digest = await pending.value }
        guard piece.readableBytes > Self.inlineBytes else {
            return unsafe piece.withUnsafeReadableBytes { unsafe self.digest.update($0) }
        }
        let before = self.digest
        let after = AsyncPromise<Digest>()
        let threads = self.environment.threads
        self.pending = after
        self.environment.background.run {
            let digest = await threads.run {
                var digest = before
                unsafe piece.withUnsafeReadableBytes { unsafe digest.update($0) }
                return digest
            }
            after.fulfil(digest)
        }
    }

    /// The MD5 of all pieces, as 32 hexadecimal digits.
    var etag: String {
        get async { Hexadecimal.text((await self.pending?.value ?? self.digest).finalize()) }
    }
}
