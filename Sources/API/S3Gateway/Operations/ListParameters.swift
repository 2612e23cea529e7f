import S3Protocol

/// Prefix, delimiter and name encoding: the parameters that all lists have.
///
/// Also translates markers. As in S3, a marker below a common prefix stands for the prefix: the next page has nothing
/// below it. If a page ends within a common prefix that may still have to be listed, because all keys so far are
/// deleted, the marker has one more character. The `start-after` and the continuation tokens of ListObjectsV2 are not
/// markers.
struct ListParameters {
    /// U+10FFFF, which is no character: practically no key ends with it.
    private static let unfinished = Array("\u{10FFFF}".utf8)

    let prefix: [UInt8]
    /// Nil if the request has none, or an empty one.
    let delimiter: [UInt8]?
    let names: NameEncoding

    init(_ target: RequestTarget) throws(S3Error) {
        self.prefix = Array((target["prefix"] ?? "").utf8)
        let delimiter = target["delimiter"] ?? ""
        self.delimiter = delimiter.isEmpty ? nil : Array(delimiter.utf8)
        self.names = try NameEncoding(target)
    }

    func shown(_ name: [UInt8]) -> String { self.names.shown(name) }

    /// The name after which the page of a marker begins.
    func start(_ marker: [UInt8]) -> [UInt8] {
        guard let group = self.commonPrefix(of: marker) else { return marker }
        guard marker.suffix(Self.unfinished.count).elementsEqual(Self.unfinished) else { return group }
        return marker.dropLast(Self.unfinished.count)
    }

    /// The marker of the page that begins after `name`.
    func marker(after name: [UInt8]) -> [UInt8] {
        guard let group = self.commonPrefix(of: name), group != name else { return name }
        return name + Self.unfinished
    }

    /// The name up to and including the first delimiter after ``prefix``; nil if there is none.
    private func commonPrefix(of name: [UInt8]) -> [UInt8]? {
        guard let delimiter, name.starts(with: self.prefix),
            let found = name[self.prefix.count...].firstRange(of: delimiter)
        else { return nil }
        return Array(name[..<found.upperBound])
    }
}
