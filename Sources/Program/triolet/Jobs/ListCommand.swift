import ArgumentParser
import NodeProcess
import NodeSettings
import S3Client
import S3Protocol

struct ListCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "ls",
        abstract: "List your buckets, a folder, or one object.",
        discussion: "A snapshot is the bucket BUCKET--NAME. Exit code 4 if the address has no key."
    )

    /// A line of the output: a bucket, a folder or an object.
    private struct Entry: Encodable {
        /// The whole key or prefix, or the name of a bucket.
        let name: String
        /// In bytes; nil unless it is an object.
        var size: UInt64?
        /// In ISO 8601; nil for a folder.
        var modified: String?
    }

    @Argument(help: "s3://BUCKET, s3://BUCKET/FOLDER or s3://BUCKET/KEY. Default: all buckets.")
    var address: String?

    @Flag(name: .shortAndLong, help: "Also the keys in the folders below.")
    var recursive = false

    @Flag(help: "Print JSON, one object per line.")
    var json = false

    @OptionGroup var s3: S3Options

    func run() async throws {
        guard let text = self.address, text != "s3://" else {
            let list = try await self.s3.send(S3Request("GET", ""))
            let buckets = list.all("Buckets").flatMap(\.children)
            return try self.print(
                buckets.map { Entry(name: $0["Name"] ?? "", modified: $0["CreationDate"]) }
            )
        }
        let address = try S3Address(text)
        var count = 0
        var refusal: Failure?
        if !address.isFolder {
            // A key sorts before all others that begin with it. A policy may allow only the folder.
            do {
                let first = try await self.page(
                    of: address,
                    query: [("prefix", address.key), ("max-keys", "1")]
                )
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
            if let token { query.append(("continuation-token", token)) }
            let page = try await self.page(of: address, query: query)
            try self.print(page.entries)
            count += page.entries.count
            token = page.next
        } while token != nil
        guard count > 0 || address.key.isEmpty else {
            throw refusal ?? Failure("no such object or folder: \(address)", .notFound)
        }
    }

    /// One page of ListObjectsV2, in the order of the names.
    private func page(of address: S3Address, query: [(String, String)]) async throws(Failure) -> (
        entries: [Entry], next: String?
    ) {
        func decoded(_ name: String?) -> String {
            let bytes = Array((name ?? "").replacing("+", with: " ").utf8)
            return String(decoding: PercentEncoding.decode(bytes[...]) ?? bytes, as: UTF8.self)
        }
        var request = S3Request("GET", address.bucket)
        request.query = [("list-type", "2"), ("encoding-type", "url")] + query
        let page = try await self.s3.send(request, about: "\(address)")
        guard page.name == "ListBucketResult" else { throw S3Options.otherServer }
        var entries = page.all("CommonPrefixes").map { Entry(name: decoded($0["Prefix"])) }
        entries += page.all("Contents").map {
            Entry(
                name: decoded($0["Key"]),
                size: UInt64($0["Size"] ?? ""),
                modified: $0["LastModified"]
            )
        }
        entries.sort { $0.name.utf8.lexicographicallyPrecedes($1.name.utf8) }
        return (entries, page["NextContinuationToken"])
    }

    private func print(_ entries: [Entry]) throws {
        func padded(_ text: String, to width: Int) -> String {
            String(repeating: " ", count: max(0, width - text.count)) + text
        }
        for entry in entries {
            let time = padded(entry.modified.map { $0.prefix(19) + "Z" } ?? "", to: 20)
            let size = padded(entry.size.map { "\($0)" } ?? "", to: 13)
            Terminal.print(
                self.json
                    ? try AdminOption.encode(entry)
                    : "\(time) \(size)  \(LogRecord.printable(entry.name))"
            )
        }
    }
}
