package import Glibc

/// An error of the system, as `errno` has it.
package struct SystemError: Error, Hashable, CustomStringConvertible {
    package let number: Int32

    package init(_ number: Int32 = errno) { self.number = number }

    /// "No such file or directory".
    package var description: String { unsafe String(cString: strerror(self.number)) }
}

/// An open file, read and written in order; closed with its last reference.
package final class PlainFile: Sendable {
    package let descriptor: Int32

    /// Opens a file; `mode` is for a new one, and a relative path starts at `folder`.
    package init(_ path: String, _ flags: Int32, mode: mode_t = 0o600, in folder: PlainFile? = nil) throws(SystemError)
    {
        let start = folder?.descriptor ?? AT_FDCWD
        self.descriptor = unsafe openat(start, path, flags | O_CLOEXEC, mode)
        guard self.descriptor >= 0 else { throw SystemError() }
    }

    deinit { if self.descriptor >= 0 { close(self.descriptor) } }

    /// At most `count` bytes; none at the end of the file.
    package func read(upTo count: Int) throws(SystemError) -> [UInt8] {
        var result: Int = 0
        let bytes = unsafe [UInt8](unsafeUninitializedCapacity: count) { buffer, used in
            repeat {
                result = unsafe Glibc.read(self.descriptor, buffer.baseAddress, count)
            } while result < 0 && errno == EINTR
            used = max(0, result)
        }
        guard result >= 0 else { throw SystemError() }
        return bytes
    }

    package func write(_ text: String) throws(SystemError) {
        try Self.write(text, to: self.descriptor)
    }

    package func write(_ bytes: [UInt8]) throws(SystemError) {
        try Self.write(bytes, to: self.descriptor)
    }

    /// Writes the whole text.
    package static func write(_ text: String, to descriptor: Int32) throws(SystemError) {
        try self.write(Array(text.utf8), to: descriptor)
    }

    private static func write(_ bytes: [UInt8], to descriptor: Int32) throws(SystemError) {
        var rest = bytes[...]
        while !rest.isEmpty {
            let count = unsafe rest.withUnsafeBytes { bytes in
                unsafe Glibc.write(descriptor, bytes.baseAddress, bytes.count)
            }
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { throw SystemError() }
            rest = rest.dropFirst(count)
        }
    }

    package struct Status: Hashable, Sendable {
        package let owner: uid_t
        /// The permission bits.
        package let mode: mode_t
        package let bytes: UInt64
    }

    package func status() throws(SystemError) -> Status {
        var found = stat()
        guard unsafe fstat(self.descriptor, &found) == 0 else { throw SystemError() }
        return Status(found)
    }

    /// The status of a file or directory.
    package static func status(of path: String) throws(SystemError) -> Status {
        var found = stat()
        guard unsafe stat(path, &found) == 0 else { throw SystemError() }
        return Status(found)
    }

    /// Creates a directory and those above it; an existing one stays as it is.
    package static func createDirectory(_ path: String, mode: mode_t = 0o777) throws(SystemError) {
        if unsafe mkdir(path, mode) == 0 || errno == EEXIST { return }
        guard errno == ENOENT, let end = path.lastIndex(of: "/"), end > path.startIndex else { throw SystemError() }
        try self.createDirectory(String(path[..<end]))
        guard unsafe mkdir(path, mode) == 0 || errno == EEXIST else { throw SystemError() }
    }
}

extension PlainFile.Status {
    fileprivate init(_ found: stat) {
        self.init(owner: found.st_uid, mode: found.st_mode & 0o7777, bytes: UInt64(max(0, found.st_size)))
    }
}

extension StringProtocol {
    /// Whether the text has a line break or another control character of ASCII, other than a tab.
    package var hasControlCharacter: Bool { self.utf8.contains { $0 < 0x20 && $0 != 0x09 || $0 == 0x7F } }

    /// Without blanks and line breaks at both ends.
    package func trimmed() -> String {
        let start = self.drop(while: \.isWhitespace)
        return String(start.reversed().drop(while: \.isWhitespace).reversed())
    }
}
