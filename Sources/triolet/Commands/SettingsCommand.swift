import AdminAPI
import ArgumentParser
import FoundationEssentials
import NIOHTTP1

struct SettingsCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "settings",
        abstract:
            "Export and import users, keys, buckets with their policies and rules, and quotas.",
        subcommands: [Export.self, Import.self]
    )

    struct Export: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Write them to a file that only its owner can read: it has secret keys."
        )

        @Argument(help: "The file; an existing one is replaced.")
        var file: String

        @OptionGroup var port: AdminOption

        func run() async throws {
            let document: SettingsDocument = try await self.port.send(.GET, "/v1/settings")
            try document.write(to: self.file)
            try self.port.print(["exported": "\(document)"], ["exported \(document)"])
        }
    }

    struct Import: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Create missing keys and buckets, and replace settings that differ."
        )

        /// Buckets in one request, whose body has at most 2 MiB.
        private static let bucketsMax = 3

        @Argument(help: "A file of settings export.")
        var file: String

        @OptionGroup var port: AdminOption

        func run() async throws {
            guard let data = FileManager.default.contents(atPath: self.file),
                let document = try? JSONDecoder().decode(SettingsDocument.self, from: data)
            else {
                throw Failure(
                    "cannot read \(self.file) (expected a file of: triolet settings export)",
                    .usage
                )
            }
            let progress = ProgressLine()
            defer { progress.clear() }
            var part = document
            part.buckets = []
            try await self.port.put(part, to: "/v1/settings")
            (part.keys, part.quotas) = ([], [])
            for start in stride(from: 0, to: document.buckets.count, by: Self.bucketsMax) {
                progress.show(ProgressLine.bar(Double(start) / Double(document.buckets.count)))
                part.buckets = Array(document.buckets[start...].prefix(Self.bucketsMax))
                try await self.port.put(part, to: "/v1/settings")
            }
            progress.clear()
            try self.port.print(["imported": "\(document)"], ["imported \(document)"])
        }
    }
}

extension SettingsDocument {
    func write(to path: String) throws {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
        do {
            try SecretFile.create(path, String(decoding: try encoder.encode(self), as: UTF8.self))
        } catch { throw Failure("\(error)") }
    }
}
