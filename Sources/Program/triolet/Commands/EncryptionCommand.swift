import ArgumentParser
import CommandSupport
import Encryption
import Glibc
import NodeSettings
import Platform
import StoreModel

struct EncryptionCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "encryption",
        abstract: "Create and rotate the keys of encryption at rest.",
        verbs: [NewKey.self]
    )

    struct NewKey: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "new-key",
            abstract: "Add a random key to a key file, as the next version of its name.",
            discussion: """
                The file is created if it does not exist. Copy it to encryption.key_file on all \
                nodes; they use the key once all have it. triolet status shows the progress.
                """,
            example: "encryption new-key /etc/triolet/keys"
        )

        @Argument(help: "The key file.") var file: String
        @Option(help: "The name of the key; clients give it as the key id of aws:kms.") var name = KeyVersion
            .defaultName

        func run() async throws {
            guard ClusterKeys.isName(self.name) else {
                throw Failure("invalid --name (expected 1 to 64 letters, digits, . - _)", .usage)
            }
            do {
                let exists = unsafe access(self.file, F_OK) == 0
                let versions = exists ? try KeyFile.read(self.file).versions : []
                guard exists || self.name == KeyVersion.defaultName else {
                    throw Failure("the first key must have the name default", .usage)
                }
                let last = versions.filter { $0.name == self.name }.map(\.number).max() ?? 0
                guard versions.count < Limit.clusterKeys, last < .max else {
                    throw Failure("\(self.file) is full: remove retired keys", .usage)
                }
                let key = Hexadecimal.text((0..<32).map { _ in UInt8.random(in: 0...255) })
                let file = try PlainFile(self.file, O_RDWR | O_CREAT | O_APPEND)
                let start = try TextFile.read(file, named: self.file).last?.isNewline == false ? "\n" : ""
                try file.write("\(start)\(self.name) \(last + 1) \(key)\n")
                sync()
                Terminal.print("added the key \(self.name) \(last + 1) to \(self.file)")
                Terminal.print("Keep a copy apart from the cluster: without it encrypted data is lost.")
            } catch let error where !(error is Failure) {
                throw Failure("cannot add a key to \(self.file): \(error)")
            }
        }
    }
}
