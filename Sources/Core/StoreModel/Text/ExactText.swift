/// Text that is compared and hashed by its bytes, as S3 compares keys, tags and names.
///
/// A `String` compares by canonical equivalence instead. That takes different spellings for equal, and its time is not
/// linear in the length of the text.
package struct ExactText: Hashable, Comparable, Sendable {
    package let text: String

    package init(_ text: String) { self.text = text }

    package static func == (left: Self, right: Self) -> Bool {
        left.text.hasSameBytes(as: right.text)
    }

    package static func < (left: Self, right: Self) -> Bool {
        left.text.utf8.lexicographicallyPrecedes(right.text.utf8)
    }

    package func hash(into hasher: inout Hasher) {
        var text = self.text
        text.withUTF8 { unsafe hasher.combine(bytes: UnsafeRawBufferPointer($0)) }
    }
}

extension String {
    /// Whether both strings have the same UTF-8 form; see ``ExactText``.
    package func hasSameBytes(as other: String) -> Bool {
        self.utf8.count == other.utf8.count && self.utf8.elementsEqual(other.utf8)
    }

    package var isASCII: Bool {
        var text = self
        return text.withUTF8 { unsafe UTF8.isASCII(UnsafeRawBufferPointer($0)) }
    }
}
