import Glibc

/// An IP address, or a range of them: `192.0.2.0/24`, `2001:db8::/32`.
package struct AddressRange: Hashable, Sendable {
    /// Four bytes, or sixteen.
    package let bytes: [UInt8]
    /// The first bits, which are the same in the whole range.
    package let bits: Int

    package init?(_ text: String) {
        let parts = text.split(separator: "/", omittingEmptySubsequences: false)
        guard parts.count <= 2, let address = parts.first, let bytes = Self.bytes(of: address) else { return nil }
        var bits = bytes.count * 8
        if parts.count == 2 {
            guard let prefix = UInt8(digits: parts[1]), prefix <= bits else { return nil }
            bits = Int(prefix)
        }
        // A socket for both versions of IP shows 192.0.2.7 as ::ffff:192.0.2.7.
        let isMapped = bits >= 96 && bytes.starts(with: Self.mappedPrefix)
        self.bytes = isMapped ? Array(bytes.dropFirst(12)) : bytes
        self.bits = isMapped ? bits - 96 : bits
    }

    /// Source: RFC 4291, section 2.5.5.2.
    private static let mappedPrefix = [UInt8](repeating: 0, count: 10) + [0xFF, 0xFF]

    /// The bytes of an address of either version of IP; nil if the text is none.
    private static func bytes(of address: Substring) -> [UInt8]? {
        // `inet_pton` would stop at a zero byte, and accept what precedes it.
        guard !address.utf8.contains(0) else { return nil }
        // It refuses leading zeros, which policies that were stored by release 0.2.0 may have.
        let parts = address.split(separator: ".", omittingEmptySubsequences: false)
        let text = parts.map(Self.withoutLeadingZeros).joined(separator: ".")
        let isVersion6 = text.contains(":")
        var bytes = [UInt8](repeating: 0, count: isVersion6 ? 16 : 4)
        let family: Int32 = isVersion6 ? AF_INET6 : AF_INET
        let status = unsafe bytes.withUnsafeMutableBytes {
            unsafe inet_pton(family, text, $0.baseAddress)
        }
        return status == 1 ? bytes : nil
    }

    private static func withoutLeadingZeros(_ part: Substring) -> String {
        // The first part of `::ffff:010.0.0.1` has a number only behind its last colon.
        let start = part.lastIndex(of: ":").map(part.index(after:)) ?? part.startIndex
        guard let number = UInt8(digits: part[start...]) else { return String(part) }
        return String(part[..<start]) + String(number)
    }

    /// Whether the bits behind the prefix are 0: true for `10.0.0.0/8`, false for `10.0.0.9/8`.
    package var isNetwork: Bool {
        !(self.bits..<self.bytes.count * 8).contains(where: self.isSet(bit:))
    }

    /// Whether all addresses of the other range are in this one.
    package func contains(_ other: AddressRange) -> Bool {
        guard other.bytes.count == self.bytes.count, other.bits >= self.bits else { return false }
        return (0..<self.bits).allSatisfy { self.isSet(bit: $0) == other.isSet(bit: $0) }
    }

    /// Bit 0 is the highest one of the first byte.
    private func isSet(bit: Int) -> Bool {
        let mask = UInt8(0x80) >> UInt8(bit % 8)
        return self.bytes[bit / 8] & mask != 0
    }
}

extension UInt8 {
    /// Decimal digits without a sign.
    fileprivate init?(digits text: Substring) {
        guard text.utf8.allSatisfy({ (0x30...0x39).contains($0) }) else { return nil }
        self.init(text)
    }
}
