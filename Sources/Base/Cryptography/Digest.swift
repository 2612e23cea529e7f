import CLibcrypto
import Synchronization

/// Incremental message digest.
///
/// Source: OpenSSL, EVP_DigestInit(3).
package struct Digest: Sendable {
    package enum Algorithm: Hashable, Sendable {
        /// 16 bytes, for ETags and `Content-MD5`: not collision-resistant.
        case md5
        /// 20 bytes, for checksums that clients choose: not collision-resistant.
        case sha1
        /// 32 bytes.
        case sha256
        /// 64 bytes.
        case sha512
    }

    private var context: DigestContext

    package init(_ algorithm: Algorithm) { self.context = DigestContext(algorithm) }

    package mutating func update(_ bytes: UnsafeRawBufferPointer) {
        if !isKnownUniquelyReferenced(&self.context) {
            self.context = DigestContext(copying: self.context)
        }
        unsafe self.context.update(bytes)
    }

    package mutating func update(_ bytes: [UInt8]) {
        unsafe bytes.withUnsafeBytes { unsafe self.update($0) }
    }

    /// The digest of all bytes so far; more may follow.
    package func finalize() -> [UInt8] { DigestContext(copying: self.context).finalize() }

    package static func md5(of bytes: [UInt8]) -> [UInt8] { Self.digest(.md5, of: bytes) }
    package static func sha1(of bytes: [UInt8]) -> [UInt8] { Self.digest(.sha1, of: bytes) }
    package static func sha256(of bytes: [UInt8]) -> [UInt8] { Self.digest(.sha256, of: bytes) }
    package static func sha512(of bytes: [UInt8]) -> [UInt8] { Self.digest(.sha512, of: bytes) }

    /// Passes the SHA-256 of two strings, one after the other, to `body`; it is on the stack.
    static func withSHA256<Value>(of first: [UInt8], _ second: Span<UInt8>, _ body: (Span<UInt8>) -> Value) -> Value {
        let context = DigestContext.idle(.sha256)
        unsafe first.withUnsafeBytes { unsafe context.update($0) }
        unsafe second.withUnsafeBytes { unsafe context.update($0) }
        var digest = InlineArray<32, UInt8>(repeating: 0)
        var output = digest.mutableSpan
        unsafe output.withUnsafeMutableBufferPointer { unsafe context.finalize(into: $0) }
        context.release()
        return body(digest.span)
    }

    private static func digest(_ algorithm: Algorithm, of bytes: [UInt8]) -> [UInt8] {
        let context = DigestContext.idle(algorithm)
        unsafe bytes.withUnsafeBytes { unsafe context.update($0) }
        defer { context.release() }
        return context.finalize()
    }
}

/// Context of a digest in libcrypto.
///
/// Its functions fail only if memory is exhausted. Sendable unchecked: ``Digest`` changes it only while it has the only
/// reference, and an idle one has no user.
@safe
private final class DigestContext: @unchecked Sendable {
    private let context = unsafe EVP_MD_CTX_new()

    init(_ algorithm: Digest.Algorithm) { self.begin(algorithm) }

    private func begin(_ algorithm: Digest.Algorithm) {
        let isReady = unsafe EVP_DigestInit_ex2(self.context, algorithm.implementation.pointer, nil)
        precondition(isReady == 1, "libcrypto begins no digest.")
    }

    /// A context for digests of whole messages: creating one costs more than a short digest.
    ///
    /// Without a mutex, on which many threads form a lock convoy .
    private static let idle = unsafe Atomic<Unmanaged<DigestContext>?>(nil)

    /// The idle context, which now begins a digest; a new one if another thread has it.
    static func idle(_ algorithm: Digest.Algorithm) -> DigestContext {
        let context = unsafe Self.idle.exchange(nil, ordering: .acquiring)?.takeRetainedValue()
        guard let context else { return DigestContext(algorithm) }
        context.begin(algorithm)
        return context
    }

    /// Keeps the context for another digest.
    ///
    /// - Precondition: the caller does not use it again.
    func release() {
        unsafe Self.idle.exchange(.passRetained(self), ordering: .acquiringAndReleasing)?.release()
    }

    init(copying other: DigestContext) {
        let isCopied = unsafe EVP_MD_CTX_copy_ex(self.context, other.context)
        precondition(isCopied == 1, "libcrypto copies no digest.")
    }

    deinit { unsafe EVP_MD_CTX_free(self.context) }

    func update(_ bytes: UnsafeRawBufferPointer) {
        let isTaken = unsafe EVP_DigestUpdate(self.context, bytes.baseAddress, bytes.count)
        precondition(isTaken == 1, "libcrypto takes no bytes.")
    }

    private var digestBytes: Int { Int(unsafe EVP_MD_get_size(EVP_MD_CTX_get0_md(self.context))) }

    /// - Precondition: only ``begin(_:)`` or ``release()`` follows.
    func finalize() -> [UInt8] {
        let byteCount = self.digestBytes
        return unsafe [UInt8](unsafeUninitializedCapacity: byteCount) { buffer, count in
            unsafe self.finalize(into: buffer)
            count = byteCount
        }
    }

    func finalize(into digest: UnsafeMutableBufferPointer<UInt8>) {
        precondition(digest.count >= self.digestBytes, "The digest fits.")
        let isDone = unsafe EVP_DigestFinal_ex(self.context, digest.baseAddress, nil)
        precondition(isDone == 1, "libcrypto ends no digest.")
    }
}

extension Digest.Algorithm {
    /// An algorithm of libcrypto, looked up once: that takes longer than a short digest.
    ///
    /// Sendable unchecked: it never changes.
    @safe
    fileprivate struct Implementation: @unchecked Sendable {
        let pointer: OpaquePointer

        init(_ name: String) {
            guard let found = unsafe EVP_MD_fetch(nil, name, nil) else {
                preconditionFailure("libcrypto has no \(name): its configuration excludes it.")
            }
            unsafe self.pointer = found
        }
    }

    private static let md5Implementation = Implementation("MD5")
    private static let sha1Implementation = Implementation("SHA1")
    private static let sha256Implementation = Implementation("SHA256")
    private static let sha512Implementation = Implementation("SHA512")

    fileprivate var implementation: Implementation {
        switch self {
        case .md5: Self.md5Implementation
        case .sha1: Self.sha1Implementation
        case .sha256: Self.sha256Implementation
        case .sha512: Self.sha512Implementation
        }
    }
}
