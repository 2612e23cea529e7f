import Coordinator
package import Encryption
import FoundationEssentials
import Logging
import MetadataClient

/// The file of the cluster keys: the setting `encryption.key_file`.
package enum KeyFile {
    /// - Throws: if the file cannot be read, is readable by all users, or is invalid.
    package static func read(_ path: String) throws(SecretFile.Refused) -> ClusterKeys {
        let text = try SecretFile.wholeText(path)
        do throws(ClusterKeys.Invalid) { return try ClusterKeys(parsing: text) } catch {
            throw SecretFile.Refused(description: "\(path): \(error)")
        }
    }
}

extension NodeConfiguration {
    /// Reads the section `encryption`.
    mutating func readEncryption(_ reader: inout SettingReader) {
        if reader.choice("s3.encrypted_disks") == "true" {
            self.startupLog.append(
                .warning(
                    "s3.encrypted_disks is ignored: objects that were stored under it are plain",
                    ["hint": "for SSE-S3 set encryption.key_file; remove s3.encrypted_disks"]
                )
            )
        }
        self.coordinator.metadata.encryptsAll = reader.choice("encryption.all") == "true"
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
            reader.addError(
                "encryption.key_file is in node.data: a stolen disk would have its keys"
            )
        }
        do throws(SecretFile.Refused) {
            self.coordinator.metadata.clusterKeys = try KeyFile.read(path)
        } catch { reader.addError("encryption.key_file: \(error)") }
    }
}
