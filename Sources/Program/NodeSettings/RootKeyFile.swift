import CommandSupport
import FoundationEssentials
import Logging
import Platform
import StoreModel

/// The generated root key of a cluster of one node, in its data directory.
package enum RootKeyFile {
    package static let name = "root_key"

    /// Reads the key; generates it at the first start.
    ///
    /// The file has two lines, access key and secret key, and only its owner can read it.
    /// With `print`, a new key is printed to a terminal. Other output may become a log, and gets no secret.
    package static func readOrCreate(in directory: String, print: Bool = false) throws -> NodeConfiguration.RootKey {
        let path = directory + "/" + self.name
        if FileManager.default.fileExists(atPath: path) { return try self.read(path) }
        try SecretFile.create(path, AccessKey.randomID() + "\n" + SecretFile.random(40).text)
        Logger(label: "triolet.node").info(
            "root key generated",
            metadata: ["file": "\(path)", "hint": "print it with: triolet env"]
        )
        let key = try self.read(path)
        if print, Terminal.isInteractive {
            Terminal.print(
                """
                New root key, printed once (again with: triolet env):
                  export AWS_ACCESS_KEY_ID=\(key.accessKey)
                  export AWS_SECRET_ACCESS_KEY=\(key.secretKey.text)
                """
            )
        }
        return key
    }

    package static func read(_ path: String) throws -> NodeConfiguration.RootKey {
        let text: String
        do { text = try TextFile.read(path) } catch { throw Failure("no root key: \(error)") }
        let lines = text.split(separator: "\n").map { $0.trimmed() }.filter { !$0.isEmpty }
        guard lines.count == 2 else {
            throw Failure("invalid \(path) (expected two lines: access key and secret key)")
        }
        return .init(accessKey: lines[0], secretKey: Secret(lines[1]))
    }
}
