package import CommandSupport
import FoundationEssentials
import Glibc
package import Platform
package import StoreModel

/// The file `format` of a data directory: the cluster format with which the directory was created.
///
/// It is read before anything in the directory is opened for writing, so a directory that this release cannot read
/// stays untouched. Source: docs/operate/upgrade.md.
package enum DirectoryFormat {
    /// Checks that this release reads the directory, which may be empty or missing.
    ///
    /// - Throws: ``Failure`` of the kind `unusable`.
    package static func check(_ directory: String) throws(Failure) {
        guard FileManager.default.fileExists(atPath: directory + "/rows/CURRENT") else { return }
        let text: String
        do { text = try TextFile.read(directory + "/format") } catch {
            guard error.system?.number == ENOENT else { throw Failure("\(error)") }
            text = "0"
        }
        let first = ClusterFormat.first.number
        let newest = ClusterFormat.newest.number
        let reason: String
        switch UInt8(text.trimmed()) {
        case (first...newest)?: return
        case (..<first)?:
            reason =
                "a development build from before release 0.2.0 wrote it, in an older format\n"
                + "Start the program that wrote it, and copy the objects to a new cluster"
        case let number?:
            reason =
                "it has format \(number), and this release reads up to \(newest)\n" + "Install the newer release again"
        case nil:
            reason = "its file format is damaged\nCopy that file from another node of the cluster"
        }
        throw Failure("cannot use \(directory): \(reason). Nothing in the directory was changed.", .unusable)
    }

    /// The format in the file; nil if there is none.
    package static func ofCreation(_ directory: String) -> ClusterFormat? {
        let text = try? TextFile.read(directory + "/format")
        return text.flatMap { UInt8($0.trimmed()) }.map { ClusterFormat($0) }
    }

    /// Writes the file durably if the directory has no rows yet.
    package static func create(in directory: String) throws(SystemError) {
        guard !FileManager.default.fileExists(atPath: directory + "/rows/CURRENT") else { return }
        let file = try PlainFile(directory + "/format", O_WRONLY | O_CREAT | O_TRUNC)
        try file.write("\(ClusterFormat.newest.number)\n")
        let folder = try PlainFile(directory, O_RDONLY)
        guard fsync(file.descriptor) == 0, fsync(folder.descriptor) == 0 else { throw SystemError() }
    }
}
