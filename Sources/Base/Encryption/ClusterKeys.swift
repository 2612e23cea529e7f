import Cryptography
package import StoreModel

/// The cluster keys of a node, as its key file lists them.
///
/// Each line of the file is `NAME VERSION KEY`: a name, a number from 1, and 64 hexadecimal digits. Lines that are
/// empty or begin with `#` are ignored. Source: docs/operate/encryption.md.
package struct ClusterKeys: Hashable, Sendable {
    /// Why a file is refused; the text never contains a key.
    package struct Invalid: Error, CustomStringConvertible {
        package let description: String
    }

    /// In the order of the file; at most ``Limit/clusterKeys``.
    package private(set) var versions: [KeyVersion] = []
    private var keys: [UInt64: SymmetricKey] = [:]

    /// No keys.
    package init() {}

    package init(parsing text: String) throws(Invalid) {
        let lines = text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline)
        for (index, line) in lines.enumerated() {
            let fields = line.split(whereSeparator: \.isWhitespace).map(String.init)
            guard let name = fields.first, !name.hasPrefix("#") else { continue }
            guard fields.count == 3, Self.isName(name), let number = UInt32(fields[1]), number > 0,
                let key = Hexadecimal.bytes(fields[2].lowercased()).flatMap(SymmetricKey.init)
            else {
                throw Invalid(
                    description: "line \(index + 1) is invalid (expected a name, a version from 1,"
                        + " and 64 hexadecimal digits)"
                )
            }
            let version = KeyVersion(name: name, number: number, id: key.fingerprint)
            guard self.keys[version.id] == nil,
                !self.versions.contains(where: { $0.name == name && $0.number == number })
            else {
                throw Invalid(description: "line \(index + 1) repeats a key, or a name and version")
            }
            guard self.versions.count < Limit.clusterKeys else {
                throw Invalid(description: "there are more than \(Limit.clusterKeys) keys")
            }
            self.versions.append(version)
            self.keys[version.id] = SymmetricKey(from: key, for: "wrap")
        }
        guard self.versions.contains(where: { $0.name == KeyVersion.defaultName }) else {
            throw Invalid(description: "there is no key with the name \(KeyVersion.defaultName)")
        }
    }

    /// 1 to 64 letters, digits, dots, hyphens and underscores.
    package static func isName(_ text: String) -> Bool {
        (1...KeyVersion.nameBytes).contains(text.utf8.count)
            && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "._-".contains($0)) }
    }

    package var isEmpty: Bool { self.versions.isEmpty }

    /// The version with this id; nil if the file lacks it.
    package func version(_ id: UInt64) -> KeyVersion? { self.versions.first { $0.id == id } }

    /// The key with this id, to wrap content keys of a kind; nil if the file lacks it.
    package func wrapper(_ id: UInt64, as kind: WrappedKey.Kind) -> WrappingKey? {
        self.keys[id].map { WrappingKey(key: $0, kind: kind, id: id) }
    }

    /// The content key; nil if the file lacks its cluster key, or a customer's key wraps it.
    package func unwrap(_ wrapped: WrappedKey) -> ContentKey? {
        self.wrapper(wrapped.keyID, as: wrapped.kind).flatMap { ContentKey(wrapped, wrappedBy: $0) }
    }
}
