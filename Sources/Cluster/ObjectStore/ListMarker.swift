import StoreModel

/// Markers of ListObjects and its relatives: the key or common prefix after which a page begins.
///
/// As in S3, a marker below a common prefix stands for the prefix, which is then not listed. If a
/// page ends below a prefix that is still to be listed, since all keys so far are deleted, its
/// marker has one more character. `start-after` and continuation tokens of ListObjectsV2 are no
/// such markers.
package enum ListMarker {
    /// U+10FFFF, a noncharacter: no usual key ends with it.
    private static let unfinished = Array("\u{10FFFF}".utf8)

    /// The name after which the page begins that a client requests with `marker`.
    package static func start(
        _ marker: [UInt8],
        prefix: [UInt8],
        delimiter: [UInt8]?
    ) -> [UInt8] {
        guard let delimiter,
            let group = CommonPrefix.of(marker, prefix: prefix, delimiter: delimiter)
        else { return marker }
        guard marker.suffix(Self.unfinished.count).elementsEqual(Self.unfinished) else {
            return group
        }
        return marker.dropLast(Self.unfinished.count)
    }

    /// The marker with which clients request the page after `name`.
    package static func next(
        _ name: [UInt8],
        prefix: [UInt8],
        delimiter: [UInt8]?
    ) -> [UInt8] {
        guard let delimiter,
            let group = CommonPrefix.of(name, prefix: prefix, delimiter: delimiter), group != name
        else { return name }
        return name + Self.unfinished
    }
}
