import Cryptography
import FoundationEssentials
import StoreModel

/// Bearer token of the admin port.
///
/// Redacted in descriptions and mirrors: libraries log services with all their properties.
package struct AdminToken: Sendable, CustomStringConvertible, CustomDebugStringConvertible, CustomReflectable {
    /// The name of the file of a generated token.
    package static let fileName = "admin_token"

    package let text: String
    /// The directory that has the token under ``fileName``; nil for a token from elsewhere.
    private let directory: String?

    package init(_ text: String, file: String? = nil) {
        self.text = text
        let url = file.map { URL(filePath: $0).absoluteURL }
        self.directory = url?.lastPathComponent == Self.fileName ? url?.deletingLastPathComponent().path : nil
    }

    /// Answers a command that looks for the token of the admin port with this number.
    package func location(challenge: String, port: Int) -> TokenLocation? {
        self.directory.map { TokenLocation(directory: $0, proof: self.proof(challenge: challenge, port: port)) }
    }

    /// Shows that its sender knows the token, and listens on `port`: a program on another port cannot relay it.
    package func proof(challenge: String, port: Int) -> String {
        let message = "location of the admin token\n\(port)\n\(challenge)"
        return Hexadecimal.text(AuthenticationKey(Array(self.text.utf8)).code(for: Array(message.utf8)))
    }

    package var description: String { "(token)" }
    package var debugDescription: String { self.description }
    package var customMirror: Mirror { Mirror(self, children: []) }
}

/// Tells the commands on a node's machine where its generated token is: `GET /token-location?challenge=TEXT`.
///
/// The permissions of the file decide who gets the token. Any program could answer on a port, so a command sends the
/// token only after it has verified the proof.
package struct TokenLocation: Sendable, Codable {
    package static let path = "/token-location"

    package let directory: String
    /// See ``AdminToken/proof(challenge:port:)``.
    package let proof: String
}
