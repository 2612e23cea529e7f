package import AdminAPI
package import CommandSupport
import Cryptography
import FoundationEssentials
import NodeSettings
import StoreModel
import Synchronization

/// A secret of one node that changes at run time: the one in its file, and that in `FILE.previous`.
///
/// Secrets never travel between nodes; the operator puts the files in place.
///
/// Source: docs/operate/secrets.md.
package final class RotatingSecret: Sendable {
    /// Steps of a rotation; each is complete on all nodes before the next begins.
    package enum Step: Codable, Sendable {
        /// Changes nothing.
        case check
        /// The secrets of the files become valid besides the one in use.
        case accept
        /// No other secret stays valid.
        case revoke
    }

    /// The files of a node, compared with the secrets that were valid before the step.
    package struct State: Codable, Hashable, Sendable {
        /// Equal on nodes with equal files, for one challenge.
        var fingerprint: String
        var hasPrevious: Bool
        var isChanged: Bool
        /// Whether the files lack a valid secret that clients may still use.
        var revokesUsed: Bool
    }

    /// Where a secret is read from.
    package struct File: Sendable {
        let path: String
        let read: @Sendable (_ path: String) throws -> Secret

        package init(
            path: String,
            read: @escaping @Sendable (_ path: String) throws -> Secret = {
                try SecretFile.read($0)
            }
        ) {
            self.path = path
            self.read = read
        }
    }

    package let kind: SecretKind
    private let file: File?
    private let isPreviousUsed: @Sendable () -> Bool
    private let apply: @Sendable (_ valid: [Secret], _ hasRevoked: Bool) -> Void
    private let state: Mutex<(valid: [Secret], hasDropped: Bool)>

    /// Applies `secret`, and the previous one if its file exists.
    ///
    /// `file` is nil for a secret that is given as text, which cannot be rotated.
    package init(
        _ kind: SecretKind,
        _ secret: Secret,
        file: File?,
        isPreviousUsed: @escaping @Sendable () -> Bool = { false },
        apply: @escaping @Sendable (_ valid: [Secret], _ hasRevoked: Bool) -> Void
    ) throws(Failure) {
        let valid: [Secret]
        do throws(AdminError) {
            valid = try file.map { file throws(AdminError) in try Self.read(file, kind: kind) } ?? [secret]
        } catch {
            throw Failure(error.message, .usage)
        }
        self.kind = kind
        self.file = file
        self.isPreviousUsed = isPreviousUsed
        self.apply = apply
        self.state = Mutex((valid, false))
        apply(valid, false)
    }

    /// The secret in use, and during a rotation also the previous one.
    package var valid: [Secret] { self.state.withLock { $0.valid } }

    /// Reads the files and executes a step, unless they have changed since they had `fingerprint`.
    package func execute(_ step: Step, challenge: String, fingerprint: String?) throws(AdminError) -> State {
        guard let file else {
            let setting = self.kind == .cluster ? "peer.secret_file" : "root.secret_key_file"
            throw AdminError(.conflict, "the secret is given as text: set \(setting) instead, and restart the node")
        }
        let wanted = try Self.read(file, kind: self.kind)
        let found = Self.fingerprint(of: wanted, challenge)
        guard step == .check || found == fingerprint else {
            throw AdminError(.conflict, "\(file.path) has changed meanwhile: run the command again")
        }
        return try self.state.withLock { state throws(AdminError) in
            let old = state.valid
            guard wanted.count == 1 || wanted.contains(where: old.contains) else {
                throw AdminError(.conflict, "\(file.path).previous is not the secret in use: correct it")
            }
            if step != .check {
                state.valid = step == .revoke ? wanted : Array((wanted + old.filter { !wanted.contains($0) }).prefix(2))
                state.hasDropped = state.hasDropped || !old.allSatisfy(state.valid.contains)
                self.apply(state.valid, step == .revoke && state.hasDropped)
                if step == .revoke { state.hasDropped = false }
            }
            return State(
                fingerprint: found,
                hasPrevious: wanted.count > 1,
                isChanged: wanted != old,
                revokesUsed: !wanted.contains(old[0]) || !old.allSatisfy(wanted.contains) && self.isPreviousUsed()
            )
        }
    }

    private static func read(_ file: File, kind: SecretKind) throws(AdminError) -> [Secret] {
        var secrets: [Secret] = []
        let previous = file.path + ".previous"
        let least = kind == .cluster ? 16 : 8
        for path in FileManager.default.fileExists(atPath: previous) ? [file.path, previous] : [file.path] {
            let secret: Secret
            do { secret = try file.read(path) } catch { throw AdminError(.conflict, "\(error)") }
            guard secret.text.utf8.count >= least else {
                throw AdminError(.conflict, "the secret in \(path) needs at least \(least) characters")
            }
            if !secrets.contains(secret) { secrets.append(secret) }
        }
        return secrets
    }

    private static func fingerprint(of secrets: [Secret], _ challenge: String) -> String {
        secrets.map { secret in
            let code = AuthenticationKey(Array(secret.text.utf8)).code(for: Array("triolet rotation \(challenge)".utf8))
            return Hexadecimal.text(Array(code.prefix(8)))
        }.joined()
    }
}
