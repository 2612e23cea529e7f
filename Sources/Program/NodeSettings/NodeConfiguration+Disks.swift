import ChunkStore

extension NodeConfiguration {
    /// The path of a disk without slashes at its end, as settings and commands compare it.
    package static func diskPath(_ text: String) -> String {
        var path = text
        while path.count > 1, path.last == "/" { path.removeLast() }
        return path
    }

    /// Reads `node.disks`.
    static func disks(_ reader: inout SettingReader) -> [String] {
        guard reader.isGiven("node.disks") else { return [] }
        let paths = reader.list("node.disks").map(Self.diskPath)
        let data = Self.diskPath(reader.text("node.data"))
        if paths.count > DiskLocation.countMax {
            reader.addError("node.disks: \(paths.count) directories (at most \(DiskLocation.countMax))")
        }
        for (index, path) in paths.enumerated() {
            if path.first != "/" || path.utf8.count > 1_024 {
                reader.addError("node.disks: invalid \"\(path)\" (expected an absolute path)")
            } else if paths[..<index].contains(path) || path == data {
                reader.addError("node.disks: \(path) is named twice, here or as node.data")
            }
        }
        return paths
    }
}
