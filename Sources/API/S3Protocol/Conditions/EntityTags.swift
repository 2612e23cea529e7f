/// Entity tags: the value of `If-Match` or `If-None-Match`.
///
/// Source: RFC 9110, sections 8.8.3, 13.1.1 and 13.1.2. Tags without quotes are accepted, as in S3.
package enum EntityTags: Hashable, Sendable {
    /// `*`: any existing object.
    case any
    case list([Tag])

    package struct Tag: Hashable, Sendable {
        /// Without quotes.
        package let value: String
        package let isWeak: Bool
    }

    package init(parsing text: String) {
        let parts = Array(text.utf8).split(separator: UInt8(ascii: ",")).map { part in
            var value = part.drop { $0 == 0x20 }
            while value.last == 0x20 { value.removeLast() }
            return value
        }
        if parts.count == 1, parts[0].elementsEqual("*".utf8) {
            self = .any
            return
        }
        self = .list(
            parts.map { part in
                let isWeak = part.starts(with: "W/".utf8)
                var value = part.dropFirst(isWeak ? 2 : 0)
                if value.count >= 2, value.first == UInt8(ascii: "\""), value.last == value.first {
                    value = value.dropFirst().dropLast()
                }
                return Tag(value: String(decoding: value, as: UTF8.self), isWeak: isWeak)
            }
        )
    }

    /// Whether an object's tag matches; with `strongly` weak tags match nothing.
    package func matches(_ etag: String, strongly: Bool) -> Bool {
        switch self {
        case .any: true
        case .list(let tags): tags.contains { $0.value == etag && !(strongly && $0.isWeak) }
        }
    }
}
