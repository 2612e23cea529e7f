import StoreModel

/// One request of a list that continues after a key; pure.
///
/// MinIO omits keys, without an error, if a list starts inside a folder that has a neighbour such as `logs-old/` beside
/// `logs/` (findings/minio-start-after.sh). So no marker gets a slash beyond its prefix: the list finishes the
/// innermost folder, and then each one around it.
///
///     after a/b/1:   a/b/ after a/b/1,   the key a/b0,   a/ after a/b0,   the key a0,   after a0
enum ListSection: Equatable {
    case keys(prefix: [UInt8], after: [UInt8]?)
    /// The first name behind a folder; a marker would exclude it, so it takes its own request.
    case key([UInt8])

    /// Levels of folders that get their own requests.
    private static let depthMax = 32

    /// The sections that together have all keys with `prefix` behind `marker`, in order.
    static func sections(after marker: [UInt8]?, prefix: [UInt8]) -> [ListSection] {
        // Garage returns nothing for a marker before the prefix (findings/garage-start-after.sh).
        guard let marker, !marker.lexicographicallyPrecedes(prefix) else {
            return [.keys(prefix: prefix, after: nil)]
        }
        guard marker.starts(with: prefix) else { return [] }
        var sections: [ListSection] = []
        var folder = prefix
        let slashes = marker.indices.dropFirst(prefix.count).filter {
            marker[$0] == UInt8(ascii: "/")
        }
        for slash in slashes.prefix(Self.depthMax) {
            let successor = Array(marker[..<slash]) + [UInt8(ascii: "/") + 1]
            sections += [.keys(prefix: folder, after: successor), .key(successor)]
            folder = Array(marker[...slash])
        }
        return [.keys(prefix: folder, after: marker)] + sections.reversed()
    }
}
