import ArgumentParser
import CommandSupport
import NodeProcess
import NodeSettings
import S3Client
import S3Protocol

struct ListCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "ls",
        abstract: "List your buckets, a folder, or one object.",
        discussion: "A snapshot is the bucket BUCKET--NAME. Exit code 4 if the address has no key.",
        example: "ls\nls s3://photos/2026"
    )

    private typealias Entry = ObjectPage.Entry

    @Argument(help: "s3://BUCKET, s3://BUCKET/FOLDER or s3://BUCKET/KEY. Default: all buckets.") var address: String?

    @Flag(name: .shortAndLong, help: "Also the keys in the folders below.") var recursive = false

    @Flag(help: "Print JSON, one object per line.") var json = false

    @OptionGroup var s3: S3Options

    func run() async throws {
        let client = try self.s3.session().client
        guard let text = self.address, text != "s3://" else {
            let list = try await client.document(for: S3Request(.get, ""))
            let buckets = list.all("Buckets").flatMap(\.children)
            return try self.print(buckets.map { Entry(name: $0["Name"] ?? "", modified: $0["CreationDate"]) })
        }
        let address = try S3Address(S3Address.isAddress(text) ? text : "s3://" + text)
        func page(_ query: [(String, String)], after token: String? = nil) async throws -> ObjectPage {
            let request = ObjectPage.request(in: address.bucket, query: query, after: token)
            let document = try await client.document(for: request, about: "\(address)")
            guard let page = try? ObjectPage(document) else { throw S3Options.otherServer }
            return page
        }
        var count = 0
        var refusal: Failure?
        if !address.isFolder {
            // A key sorts before all others that begin with it. A policy may allow only the folder.
            do {
                let first = try await page([("prefix", address.key), ("max-keys", "1")])
                let object = first.entries.filter { $0.name.utf8.elementsEqual(address.key.utf8) }
                try self.print(object)
                count += object.count
            } catch let failure as Failure where failure.kind == .usage {
                refusal = failure
            }
        }
        var token: String?
        repeat {
            var query = [("prefix", address.prefix)]
            if !self.recursive { query.append(("delimiter", "/")) }
            let page = try await page(query, after: token)
            try self.print(page.entries)
            count += page.entries.count
            token = page.next
        } while token != nil
        guard count > 0 || address.key.isEmpty else {
            throw refusal ?? Failure("no such object or folder: \(address)", .notFound)
        }
    }

    private func print(_ entries: [Entry]) throws {
        func padded(_ text: String, to width: Int) -> String {
            String(repeating: " ", count: max(0, width - text.count)) + text
        }
        for entry in entries {
            let time = padded(entry.modified.map { $0.prefix(19) + "Z" } ?? "", to: 20)
            let size = padded(entry.size.map { "\($0)" } ?? "", to: 13)
            Terminal.print(
                self.json ? try AdminOption.encode(entry) : "\(time) \(size)  \(Terminal.printable(entry.name))"
            )
        }
    }
}
