import CXxhash

/// Incremental hash by xxHash with seed 0: not cryptographic, and faster than any ``Digest``.
///
/// Big-endian, as S3 has it.
/// Source: xxHash, doc/xxhash_spec.md.
package struct XXHash: Sendable {
    package enum Variant: Hashable, Sendable {
        /// XXH64: 8 bytes.
        case xxh64
        /// XXH3 with 64 bits: 8 bytes.
        case xxh3
        /// XXH3 with 128 bits: 16 bytes.
        case xxh128
    }

    private var state: XXHashState

    package init(_ variant: Variant) { self.state = XXHashState(variant) }

    package mutating func update(_ bytes: UnsafeRawBufferPointer) {
        if !isKnownUniquelyReferenced(&self.state) {
            self.state = XXHashState(copying: self.state)
        }
        unsafe self.state.update(bytes)
    }

    /// The hash of all bytes so far; more may follow.
    package func finalize() -> [UInt8] { self.state.value }

    package static func hash(_ variant: Variant, of bytes: [UInt8]) -> [UInt8] {
        let state = XXHashState(variant)
        unsafe bytes.withUnsafeBytes { unsafe state.update($0) }
        return state.value
    }
}

/// State of a hash in the library.
///
/// Sendable unchecked: ``XXHash`` changes it only while nothing else refers to it.
@safe
private final class XXHashState: @unchecked Sendable {
    private let variant: XXHash.Variant
    private let state: OpaquePointer

    private init(creating variant: XXHash.Variant) {
        let state = unsafe variant == .xxh64 ? XXH64_createState() : XXH3_createState()
        guard let state = unsafe state else { preconditionFailure("xxHash gets no memory.") }
        self.variant = variant
        unsafe self.state = state
    }

    convenience init(_ variant: XXHash.Variant) {
        self.init(creating: variant)
        switch variant {
        case .xxh64: unsafe XXH64_reset(self.state, 0)
        case .xxh3: unsafe XXH3_64bits_reset(self.state)
        case .xxh128: unsafe XXH3_128bits_reset(self.state)
        }
    }

    convenience init(copying other: XXHashState) {
        self.init(creating: other.variant)
        switch other.variant {
        case .xxh64: unsafe XXH64_copyState(self.state, other.state)
        case .xxh3, .xxh128: unsafe XXH3_copyState(self.state, other.state)
        }
    }

    deinit {
        switch self.variant {
        case .xxh64: unsafe XXH64_freeState(self.state)
        case .xxh3, .xxh128: unsafe XXH3_freeState(self.state)
        }
    }

    /// The library refuses only a missing state, or bytes at a null pointer.
    func update(_ bytes: UnsafeRawBufferPointer) {
        guard let start = bytes.baseAddress else { return }
        switch self.variant {
        case .xxh64: unsafe XXH64_update(self.state, start, bytes.count)
        case .xxh3: unsafe XXH3_64bits_update(self.state, start, bytes.count)
        case .xxh128: unsafe XXH3_128bits_update(self.state, start, bytes.count)
        }
    }

    var value: [UInt8] {
        switch self.variant {
        case .xxh64: return unsafe XXH64_digest(self.state).bigEndianBytes
        case .xxh3: return unsafe XXH3_64bits_digest(self.state).bigEndianBytes
        case .xxh128:
            let hash = unsafe XXH3_128bits_digest(self.state)
            return hash.high64.bigEndianBytes + hash.low64.bigEndianBytes
        }
    }
}
