import FoundationEssentials
import Glibc

/// The one way from a file to text: UTF-8, with or without a byte order mark (BOM), and with LF or CRLF.
package enum TextFile {
    /// Names the file and the cause, and contains nothing of the content, which may be secret.
    package struct Unreadable: Error, CustomStringConvertible {
        package let description: String
        /// Nil if the file was read, and its content is refused.
        package let system: SystemError?

        init(_ path: String, _ cause: String) {
            self.description = "cannot read \(path): \(cause)"
            self.system = nil
        }

        package init(_ path: String, _ error: SystemError) {
            self.description = "cannot read \(path): \(error)"
            self.system = error
        }
    }

    /// The longest file; an export of the settings is the largest that users bring.
    private static let bytesMax = 256 << 20

    /// Returns the whole text, without a BOM, and with LF at the end of each line.
    package static func read(_ path: String) throws(Unreadable) -> String {
        let file: PlainFile
        do { file = try PlainFile(path, O_RDONLY) } catch { throw Unreadable(path, error) }
        return try self.read(file, named: path)
    }

    /// Like ``read(_:)``, for a file that is open.
    package static func read(_ file: PlainFile, named path: String) throws(Unreadable) -> String {
        var bytes = Data()
        while true {
            let part: [UInt8]
            do { part = try file.read(upTo: 64 << 10) } catch { throw Unreadable(path, error) }
            if part.isEmpty { return try self.text(of: bytes, named: path) }
            bytes += part
            guard bytes.count <= self.bytesMax else {
                throw Unreadable(path, "it has more than \(self.bytesMax >> 20) MiB")
            }
        }
    }

    private static func text(of bytes: Data, named path: String) throws(Unreadable) -> String {
        // UTF-16 without a BOM is valid UTF-8, with a zero after each letter.
        guard !bytes.contains(0), let text = String(data: bytes, encoding: .utf8) else {
            throw Unreadable(path, "it is not text in UTF-8 (save it with that encoding)")
        }
        return bytes.contains(UInt8(ascii: "\r")) ? text.replacing("\r\n", with: "\n") : text
    }
}
