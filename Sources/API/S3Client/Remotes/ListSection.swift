import StoreModel

/// One of the requests that together list a bucket from a given key onwards; pure.
///
/// MinIO omits keys, without an error, if a list starts inside a folder that has a neighbour such as `logs-old/` beside
/// `logs/` (findings/minio-start-after.sh). So no request has a marker with a slash beyond its prefix: the first
/// request finishes the innermost folder, and further requests finish each enclosing folder.
///
/// For example, the list after `a/b/1` has five sections: the prefix `a/b/` after `a/b/1`; the key `a/b0`; the prefix
/// `a/` after `a/b0`; the key `a0`; and the whole bucket after `a0`.
enum ListSection: Equatable {
    case keys(prefix: [UInt8], after: [UInt8]?)
    /// A request for a single key: a folder's name with its final `/` replaced by the next byte, `0`, such as `a/b0`
    /// for `a/b/`.
    ///
    /// The next section uses this key as its marker in order to skip the folder. A listing excludes its marker, so an
    /// object with exactly this key would be missed without this request.
    case key([UInt8])

    /// The most levels of nested folders that get their own requests.
    private static let depthMax = 32

    /// Returns the sections that together list all keys which have `prefix` and follow `marker`, in order.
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
