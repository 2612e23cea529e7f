package import CommandSupport
import Coordinator
import Cryptography
package import Encryption
import FoundationEssentials
import Logging
import MetadataClient
import StoreModel

/// The file of the cluster keys: the setting `encryption.key_file`.
package enum KeyFile {
    /// - Throws: if the file cannot be read, is readable by all users, or is invalid.
    package static func read(_ path: String) throws(SecretFile.Refused) -> ClusterKeys {
        let text = try SecretFile.wholeText(path)
        do throws(ClusterKeys.Invalid) { return try Self.keys(in: text) } catch {
            throw SecretFile.Refused(description: "\(path): \(error)")
        }
    }

    /// Parses the text of a key file, in which a line may also be a static key `NAME:BASE64`.
    ///
    /// Its bytes are version 1 of the default key, and their SHA-256 is that of the named key.
    static func keys(in text: String) throws(ClusterKeys.Invalid) -> ClusterKeys {
        var lines = text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline)
        for (index, line) in lines.enumerated() {
            let parts = line.split(separator: ":").map(String.init)
            guard parts.count == 2, ClusterKeys.isName(parts[0]),
                let bytes = Data(base64Encoded: parts[1]).map({ Array($0) })
            else { continue }
            lines[index] = "\(KeyVersion.defaultName) 1 \(Hexadecimal.text(bytes))"
            guard parts[0] != KeyVersion.defaultName else { continue }
            lines.append("\(parts[0]) 1 \(Hexadecimal.text(Digest.sha256(of: bytes)))")
        }
        return try ClusterKeys(parsing: lines.joined(separator: "\n"))
    }
}

extension NodeConfiguration {
    /// Reads the section `encryption`.
    mutating func readEncryption(_ reader: inout SettingReader) {
        if reader.choice("s3.encrypted_disks") == "true" {
            self.startupLog.append(
                .warning(
                    "s3.encrypted_disks is ignored: objects that were stored under it are unencrypted",
                    ["hint": "for SSE-S3 set encryption.key_file; remove s3.encrypted_disks"]
                )
            )
        }
        self.coordinator.metadata.encryptsAll = reader.choice("encryption.all") == "true"
        if let text = reader.given("encryption.static_key") {
            return self.readStaticKey(text, reader: &reader)
        }
        guard let path = reader.given("encryption.key_file") else {
            if self.coordinator.metadata.encryptsAll {
                reader.addError("encryption.all needs encryption.key_file")
            }
            return
        }
        self.keyFile = path
        let resolved = [path, self.node.data].map {
            URL(filePath: $0).resolvingSymlinksInPath().pathComponents
        }
        if resolved[0].starts(with: resolved[1]) {
            reader.addError("encryption.key_file is in node.data: a stolen disk would have its keys")
        }
        do throws(SecretFile.Refused) {
            self.coordinator.metadata.clusterKeys = try KeyFile.read(path)
        } catch { reader.addError("encryption.key_file: \(error)") }
    }

    private mutating func readStaticKey(_ text: String, reader: inout SettingReader) {
        if reader.given("encryption.key_file") != nil {
            reader.addError("encryption.static_key and encryption.key_file exclude each other")
        }
        guard let keys = try? KeyFile.keys(in: text) else {
            return reader.addError("invalid encryption.static_key (expected NAME:BASE64 of 32 bytes)")
        }
        self.coordinator.metadata.clusterKeys = keys
    }
}
