import Cryptography
import Testing

struct XXHashTests {
    private static func text(_ bytes: [UInt8]) -> String {
        bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
    }

    @Test(
        "Hashes are those of the reference implementation with seed 0",
        arguments: [
            (XXHash.Variant.xxh64, "", "ef46db3751d8e999"),
            (.xxh64, "abc", "44bc2cf5ad770999"),
            (.xxh3, "", "2d06800538d394c2"),
            (.xxh3, "abc", "78af5f94892f3950"),
            (.xxh128, "", "99aa06d3014798d86001c324468d497f"),
            (.xxh128, "abc", "06b05ab6733a618578af5f94892f3950"),
        ]
    )
    func reference(_ variant: XXHash.Variant, _ message: String, _ expected: String) {
        #expect(Self.text(XXHash.hash(variant, of: Array(message.utf8))) == expected)
    }

    @Test(
        "The hash does not depend on the pieces of the input, nor on intermediate hashes",
        arguments: [
            (XXHash.Variant.xxh64, "f58c52a3c9c8f26d"),
            (.xxh3, "6abe8be5abcb2760"),
            (.xxh128, "a4ba2a60fb07e0166abe8be5abcb2760"),
        ]
    )
    func pieces(_ variant: XXHash.Variant, _ expected: String) {
        let message = (0..<5_000).map { UInt8(truncatingIfNeeded: $0 &* 7) }
        for size in [1, 31, 32, 1_024, 5_000] {
            var hash = XXHash(variant)
            for start in stride(from: 0, to: message.count, by: size) {
                let piece = Array(message[start..<min(start + size, message.count)])
                unsafe piece.withUnsafeBytes { unsafe hash.update($0) }
                if start % 100 == 0 { _ = hash.finalize() }
            }
            #expect(Self.text(hash.finalize()) == expected, "pieces of \(size)")
        }
    }

    @Test("A copy of a hash is independent", arguments: [XXHash.Variant.xxh64, .xxh3, .xxh128])
    func copies(variant: XXHash.Variant) {
        func add(_ byte: UInt8, to hash: inout XXHash) {
            unsafe [byte].withUnsafeBytes { unsafe hash.update($0) }
        }
        var first = XXHash(variant)
        add(1, to: &first)
        var second = first
        add(2, to: &second)
        add(3, to: &first)
        #expect(first.finalize() == XXHash.hash(variant, of: [1, 3]))
        #expect(second.finalize() == XXHash.hash(variant, of: [1, 2]))
    }
}
