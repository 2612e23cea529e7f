import Glibc
import Platform
import StoreModel

/// A secret string, redacted in descriptions, so that no log line or error contains it.
package struct Secret: Hashable, Sendable, CustomStringConvertible, CustomDebugStringConvertible {
    package let text: String

    package init(_ text: String) { self.text = text }

    /// Takes the value of a setting without the line break at its end, which a YAML block or `echo` leaves there.
    package init(value: String) {
        self.init(String(value.reversed().drop(while: \.isNewline).reversed()))
    }

    /// Whether this is what a template or `jq` writes for a missing value, and so can be guessed.
    package var isPlaceholder: Bool {
        ["null", "none", "nil", "undefined", "<no value>", "<nil>"].contains(self.text.lowercased())
            || self.text.wholeMatch(of: /\$\{.*\}|\$\(.*\)|\{\{.*\}\}|\$[A-Z_]+/) != nil
    }

    /// What to say about the origin of such a secret.
    package static let placeholderRefusal = "is a placeholder, as a template leaves for a missing value (give a secret)"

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

    /// Reads the first line of a file that is not blank, without surrounding blanks.
    ///
    /// - Throws: if the file cannot be read, is empty, or is readable by all users.
    package static func read(_ path: String) throws(Refused) -> Secret {
        try Self.firstLine(of: try Self.wholeText(path), in: path)
    }

    /// Returns the secret in the text of a file.
    static func firstLine(of text: String, in path: String) throws(Refused) -> Secret {
        let secret = text.drop(while: \.isWhitespace).prefix { $0 != "\n" }.trimmed()
        guard !secret.isEmpty else { throw Refused(description: "\(path) is empty") }
        guard !secret.hasControlCharacter else {
            throw Refused(description: "the first line of \(path) has a control character (end it with LF or CRLF)")
        }
        guard !Secret(secret).isPlaceholder else {
            throw Refused(description: "the first line of \(path) \(Secret.placeholderRefusal)")
        }
        return Secret(secret)
    }

    /// Reads the whole text of a file.
    ///
    /// - Throws: if the file cannot be read, or is readable by all users.
    package static func wholeText(_ path: String) throws(Refused) -> String {
        let text: String
        do { text = try TextFile.read(path) } catch { throw Refused(description: "\(error)") }
        guard let mode = try? PlainFile.status(of: path).mode, mode & 0o007 == 0 else {
            let cure =
                Kubernetes.isPresent
                ? "mount it with defaultMode: 0440, and set the pod's fsGroup" : "run: chmod 600 \(path)"
            throw Refused(description: "\(path) is readable by all users (\(cure))")
        }
        return text
    }

    /// Creates or replaces a file that only its owner can read, from its first byte on.
    package static func create(_ path: String, _ text: String) throws(Refused) {
        let partial = "\(path).\(Self.random(8).text)"
        do throws(SystemError) {
            let file = try PlainFile(partial, O_WRONLY | O_CREAT | O_EXCL, mode: 0o600)
            try file.write(text + "\n")
            guard fsync(file.descriptor) == 0, unsafe rename(partial, path) == 0 else { throw SystemError() }
        } catch {
            unsafe unlink(partial)
            throw Refused(description: "cannot create \(path): \(error)")
        }
    }

    /// Reads a generated secret, or generates and stores one if the file is missing or not fit to keep a secret.
    ///
    /// On a full disk the secret lasts only as long as the process.
    package static func readOrGenerate(_ path: String) -> Secret {
        if let stored = try? Self.read(path) { return stored }
        let secret = Self.random(43)
        try? Self.create(path, secret.text)
        return secret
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
