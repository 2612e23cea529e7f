import FoundationEssentials
import Glibc
import Platform
import StoreModel

/// A secret string, redacted in descriptions, so that no log line or error contains it.
package struct Secret: Hashable, Sendable, CustomStringConvertible, CustomDebugStringConvertible {
    package let text: String

    package init(_ text: String) { self.text = text }

    package var description: String { "(secret)" }
    package var debugDescription: String { self.description }
}

/// Files that contain secrets.
package enum SecretFile {
    package struct Refused: Error, CustomStringConvertible {
        package let description: String

        package init(description: String) {
            self.description = description
        }
    }

    /// Reads the first line of a file, without surrounding blanks.
    ///
    /// - Throws: if the file cannot be read, is empty, or is readable by all users.
    package static func read(_ path: String) throws(Refused) -> Secret {
        let text = try Self.wholeText(path)
        let line = text.split(separator: "\n", maxSplits: 1).first ?? ""
        let secret = line.trimmed()
        guard !secret.isEmpty else { throw Refused(description: "\(path) is empty") }
        return Secret(secret)
    }

    /// Reads the whole text of a file.
    ///
    /// - Throws: if the file cannot be read, or is readable by all users.
    package static func wholeText(_ path: String) throws(Refused) -> String {
        do {
            let file = try PlainFile(path, O_RDONLY)
            guard try file.status().mode & 0o007 == 0 else {
                let cure =
                    Kubernetes.isPresent
                    ? "mount it with defaultMode: 0440, and set the pod's fsGroup" : "run: chmod 600 \(path)"
                throw Refused(description: "\(path) is readable by all users (\(cure))")
            }
            return try file.text()
        } catch let refused as Refused {
            throw refused
        } catch {
            throw Refused(description: "cannot read \(path): \(error)")
        }
    }

    /// Creates or replaces a file that only its owner can read.
    package static func create(_ path: String, _ text: String) throws {
        let created = FileManager.default.createFile(
            atPath: path,
            contents: Data((text + "\n").utf8),
            attributes: [.posixPermissions: 0o600]
        )
        guard created else { throw Refused(description: "cannot create \(path) (is its folder writable, with space?)") }
    }

    /// Generates a secret of `count` letters and digits with the system's random number generator.
    ///
    /// Each character has 5.95 bits of entropy.
    package static func random(_ count: Int) -> Secret {
        let alphabet = Array("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789")
        var generator = SystemRandomNumberGenerator()
        return Secret(String((0..<count).map { _ in alphabet[Int.random(in: 0..<62, using: &generator)] }))
    }
}

extension AccessKey {
    /// Generates an access key id: "TRIO" and 16 random capital letters and digits.
    package static func randomID() -> String {
        let alphabet = Array("ABCDEFGHIJKLMNOPQRSTUVWXYZ234567")
        var generator = SystemRandomNumberGenerator()
        let rest = (0..<16).map { _ in alphabet[Int.random(in: 0..<32, using: &generator)] }
        return "TRIO" + String(rest)
    }
}
