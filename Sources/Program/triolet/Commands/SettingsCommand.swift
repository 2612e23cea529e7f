import AdminAPI
import Administration
import ArgumentParser
import CommandSupport
import FoundationEssentials
import NodeSettings

struct SettingsCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "settings",
        abstract: "Export and import keys, identities, buckets with their rules, and quotas.",
        verbs: [Export.self, Import.self]
    )

    struct Export: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "export",
            abstract: "Write them to a file that only its owner can read: it has secret keys.",
            example: "settings export settings.json"
        )

        @Argument(help: "The file; an earlier export is replaced, but no other file.") var file: String

        @OptionGroup var port: AdminOption

        func run() async throws {
            guard self.file != "-" else { throw ValidationError("expected the name of a file") }
            if FileManager.default.fileExists(atPath: self.file), (try? SettingsDocument(path: self.file)) == nil {
                throw Failure("\(self.file) exists and is no export: choose another name", .usage)
            }

            let document: SettingsDocument = try await self.port.call(Endpoints.exportSettings)
            try document.write(to: self.file)
            try self.port.print(["exported": "\(document)"], ["exported \(document)"])
        }
    }

    struct Import: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "import",
            abstract: "Create missing keys and buckets, and replace settings that differ.",
            example: "settings import settings.json"
        )

        /// Buckets in one request, whose body has at most 2 MiB.
        private static let bucketsMax = 3

        @Argument(help: "A file of settings export.") var file: String

        @OptionGroup var port: AdminOption

        func run() async throws {
            let document = try SettingsDocument(path: self.file)
            do { try await self.send(document) } catch {
                Terminal.printError("The import may be incomplete. Mend the cause, and repeat it.")
                throw error
            }
            try self.port.print(["imported": "\(document)"], ["imported \(document)"])
        }

        private func send(_ document: SettingsDocument) async throws {
            let progress = ProgressLine()
            defer { progress.clear() }
            var part = document
            part.buckets = []
            part.domains = nil
            try await self.port.send(part, to: Endpoints.importSettings)
            part.keys = []
            part.identities = nil
            part.webhooks = nil
            part.quotas = []
            for start in stride(from: 0, to: document.buckets.count, by: Self.bucketsMax) {
                progress.show(ProgressLine.bar(Double(start) / Double(document.buckets.count)))
                part.buckets = Array(document.buckets[start...].prefix(Self.bucketsMax))
                try await self.port.send(part, to: Endpoints.importSettings)
            }
            // Domains come last, because they need their buckets.
            guard document.domains != nil else { return }
            part.buckets = []
            part.domains = document.domains
            try await self.port.send(part, to: Endpoints.importSettings)
        }
    }
}

extension SettingsDocument {
    fileprivate init(path: String) throws(Failure) {
        guard let data = FileManager.default.contents(atPath: path) else {
            throw Failure("cannot read \(path)", .usage)
        }
        guard let document = try? AdminJSON.decode(Self.self, from: data) else {
            throw Failure("\(path) is no file of: triolet settings export", .usage)
        }
        self = document
    }

    func write(to path: String) throws {
        do {
            try SecretFile.create(
                path,
                String(
                    decoding: try AdminJSON.encode(self, as: [.prettyPrinted, .withoutEscapingSlashes]),
                    as: UTF8.self
                )
            )
        } catch { throw Failure("\(error)") }
    }
}
