/// Grouping of keys by a delimiter, the same on storage nodes and coordinators.
package enum CommonPrefix {
    /// The part of `key` up to and including the first delimiter after `prefix`.
    ///
    /// Nil if the key does not begin with the prefix or has no delimiter after it.
    package static func of(_ key: [UInt8], prefix: [UInt8], delimiter: [UInt8]) -> [UInt8]? {
        guard let first = delimiter.first, key.starts(with: prefix) else { return nil }
        var start = prefix.count
        while start + delimiter.count <= key.count {
            if key[start] == first, key[start..<(start + delimiter.count)].elementsEqual(delimiter) {
                return Array(key[..<(start + delimiter.count)])
            }
            start += 1
        }
        return nil
    }

    /// A byte string between the keys before `prefix` and those that begin with it.
    ///
    /// Keys are UTF-8: none has the byte 0xFF.
    package static func start(of prefix: [UInt8]) -> [UInt8] {
        let rest = Array(prefix.dropLast())
        guard let last = prefix.last, last > 0 else { return rest }
        return rest + [last - 1, 0xFF]
    }

    /// The first byte string after all that begin with `prefix`; nil if there is none.
    package static func end(of prefix: [UInt8]) -> [UInt8]? {
        var end = prefix
        while let last = end.last {
            if last < 0xFF {
                end[end.count - 1] = last + 1
                return end
            }
            end.removeLast()
        }
        return nil
    }
}
