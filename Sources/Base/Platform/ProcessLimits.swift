import CPlatform

/// Resource limits of the process (`ulimit`).
package enum ProcessLimits {
    /// More than any node needs.
    private static let openFilesMax: UInt64 = 1 << 20

    /// Raises the soft limit of open files to the hard one.
    ///
    /// Shells often set it to 1,024, which client connections can use up; then the node could not open its own files.
    ///
    /// - Returns: false if the system refuses.
    @discardableResult
    package static func raiseOpenFiles() -> Bool {
        cplatform_raise_open_files(self.openFilesMax) == 0
    }
}
