import Encryption
import Logging
import MetadataClient
import NodeSettings
import Platform
import Runtime
import StoreModel

/// Reads the file of the cluster keys again, so that a rotation needs no restart.
///
/// While the file is unreadable or invalid, the node keeps the keys that it has.
struct KeyFileWatcher: Worker {
    let name = "read-key-file"
    let path: String
    let keyring: Keyring
    let logger: Logger
    /// The last error that was logged.
    var problem: String?

    mutating func step() async -> NextStep {
        let result = await WorkerThreads.shared.run { [path] in Result { try KeyFile.read(path) } }
        switch result {
        case .success(let keys):
            self.problem = nil
            guard keys != self.keyring.keys else { break }
            self.keyring.load(keys)
            let names = keys.versions.map(\.description).joined(separator: ", ")
            self.logger.info("encryption keys read", metadata: ["keys": "\(names)"])
        case .failure(let error):
            guard self.problem != "\(error)" else { break }
            self.problem = "\(error)"
            self.logger.error(
                "encryption.key_file is unusable: this node keeps its keys, but cannot restart",
                metadata: ["error": "\(error)"]
            )
        }
        return .after(.seconds(2))
    }
}
