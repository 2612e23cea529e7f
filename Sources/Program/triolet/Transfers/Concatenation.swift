import CommandSupport
import NodeSettings
import S3Client
import S3Protocol
import StoreModel

/// The requests that join objects: one multipart upload, each of whose parts is a copy of a source.
///
/// Each part is copied on condition of the ETag that its source had at the start. Source: docs/reference/appends.md,
/// "Join objects".
struct Concatenation: Sendable {
    /// A source as it was at the start.
    private struct Source: Sendable {
        let address: S3Address
        let head: S3Response
        let bytes: UInt64
        /// With quotes.
        let etag: String

        /// The ranges of its parts; an empty source has one, so that its ETag is checked, too.
        var ranges: [Range<UInt64>] {
            let cuts = (self.head.fields.first(JoinHeader.partCuts.rawValue) ?? "").split(separator: ",")
            let strides = stride(from: 0, to: max(1, self.bytes), by: Int(Limit.partBytesMax))
            let starts = Set(strides).union(cuts.compactMap { UInt64($0) }.filter { $0 < self.bytes }).sorted()
            return zip(starts, starts.dropFirst() + [self.bytes]).map { $0..<$1 }
        }
    }

    private let client: TransferClient
    private let target: S3Address
    private let sources: [Source]

    /// Reads the heads of all sources.
    init(of addresses: [S3Address], into target: S3Address, by client: TransferClient) async throws {
        precondition(!addresses.isEmpty, "There is a source.")
        self.client = client
        self.target = target
        self.sources = try await addresses.concurrentMap { address in
            var request = S3Request(.head, address.bucket, address.key)
            request.headers = [JoinHeader.partCuts.field]
            let head = try await Self.send(request, about: address, by: client)
            guard let bytes = head.contentBytes, let etag = head.etag else { throw S3Options.otherServer }
            return Source(address: address, head: head, bytes: bytes, etag: "\"\(etag)\"")
        }
    }

    /// The size of the target.
    var bytes: UInt64 { self.sources.reduce(0) { $0 + $1.bytes } }

    /// Creates the target; after an error it is unchanged, unless the completion has got no response.
    ///
    /// Without `replacing`, a target that is no source must not exist: it may be the last source of a user who has
    /// forgotten the target.
    func run(replacing: Bool) async throws {
        let parts = self.sources.flatMap { source in source.ranges.map { (source: source, range: $0) } }
        guard parts.count <= Limit.parts else {
            throw Failure("the sources need \(parts.count) parts of at most 5 GiB (at most \(Limit.parts))", .usage)
        }
        try self.checkEncodings()
        let old = self.sources.first { $0.address == self.target }
        let tags = old == nil ? [] : try await self.tagsOfTarget()
        try await MultipartUpload.run(
            to: self.target.key,
            in: self.target.bucket,
            headers: try self.headers(keeping: old) + tags,
            create: { try await self.send($0).document() },
            abort: { await self.client.abort($0, of: self.target.key) },
            body: { upload in
                let etags = try await parts.indices.concurrentMap { index in
                    try await self.copy(
                        parts[index].range,
                        of: parts[index].source,
                        by: upload.request(ofPart: index + 1)
                    )
                }
                var request = upload.completionRequest(of: etags.enumerated().map { .init($0 + 1, etag: $1) })
                request.headers = [
                    JoinHeader.smallParts.field, HeaderField("x-amz-mp-object-size", "\(self.bytes)"),
                ]
                if let old {
                    // An ETag does not cover tags.
                    request.headers += [HeaderField("if-match", old.etag), JoinHeader.sameTags.field]
                } else if !replacing {
                    request.headers.append(HeaderField("if-none-match", "*"))
                }
                guard try await self.send(request).etag != nil else { throw S3Options.otherServer }
            }
        )
    }

    /// No client could decode a join of compressed and plain bytes.
    private func checkEncodings() throws(Failure) {
        let encodings = self.sources.filter { $0.bytes > 0 }.map {
            (address: $0.address, name: $0.head[header: "content-encoding"]?.lowercased() ?? "identity")
        }
        guard let first = encodings.first, let other = encodings.first(where: { $0.name != first.name }) else { return }
        let text = "\(first.address) has the Content-Encoding \(first.name), and \(other.address) has \(other.name)"
        throw Failure(Terminal.printable(text + " (expected the same for all sources)"), .usage)
    }

    /// - Returns: the ETag of the part.
    private func copy(_ range: Range<UInt64>, of source: Source, by request: S3Request) async throws -> String {
        let path = "/\(source.address.bucket)/\(source.address.key)"
        var request = request
        request.headers = [
            HeaderField("x-amz-copy-source", PercentEncoding.encode(path.utf8, escapingSlash: false)),
            HeaderField("x-amz-copy-source-if-match", source.etag),
        ]
        if range.count < source.bytes {
            request.headers.append(
                HeaderField("x-amz-copy-source-range", "bytes=\(range.lowerBound)-\(range.upperBound - 1)")
            )
        }
        guard let etag = try await Self.send(request, about: source.address, by: self.client).etag else {
            throw S3Options.otherServer
        }
        return etag
    }

    /// The headers of the target: those of the object that it extends, or else the metadata of the first source.
    private func headers(keeping old: Source?) throws -> [HeaderField] {
        let head = (old ?? self.sources[0]).head
        var headers: [HeaderField] = []
        var metadata = try MetadataHeaders.read(head.fields)
        metadata.contentEncoding = self.sources.first { $0.bytes > 0 }?.head[header: "content-encoding"]
        // As in a copy, a new object does not redirect to where its source does.
        if old == nil { metadata.websiteRedirect = nil }
        MetadataHeaders.write(self.sources.count > 1 ? metadata.withoutDigests : metadata) {
            headers.append(HeaderField($0, $1))
        }
        let names =
            ["x-amz-storage-class"] + (old == nil ? [] : [EncryptionHeaders.algorithm, EncryptionHeaders.keyID])
        return headers + head.fields.filter { names.contains($0.name) }
    }

    /// The header that gives a new object the tags of the target; nothing if that has none.
    ///
    /// A HEAD omits the number of tags for a user who may not read them, so they are requested in any case.
    private func tagsOfTarget() async throws -> [HeaderField] {
        var request = S3Request(.get, self.target.bucket, self.target.key)
        request.query = [("tagging", "")]
        let tags = try await self.send(request).document().all("TagSet").flatMap(\.children)
        return TagSet.headers(tags.map { Tag(key: $0["Key"] ?? "", value: $0["Value"] ?? "") })
    }

    private func send(_ request: S3Request) async throws -> S3Response {
        try await Self.send(request, about: self.target, by: self.client)
    }

    /// Sends a request; its errors name the object that they concern.
    private static func send(
        _ request: S3Request,
        about object: S3Address,
        by client: TransferClient
    ) async throws -> S3Response {
        do { return try await client.send(request) } catch {
            if error is CancellationError { throw error }
            throw Self.failure(Self.explain(error, of: request) ?? client.s3.failure(error), of: object)
        }
    }

    /// The cause of an error whose response does not say it; the response to a HEAD has only a status.
    private static func explain(_ error: any Error, of request: S3Request) -> Failure? {
        guard let failure = error as? S3Failure else { return nil }
        switch (failure.status, failure.code) {
        case (_, "PreconditionFailed") where request.headers.contains(where: { $0.name == "if-none-match" }):
            return Failure("the target exists: name a new one as the last argument, or pass --replace", .usage)
        case (_, "PreconditionFailed"), (_, "ConditionalRequestConflict"): return Self.changed
        case (404, ""): return Failure("no such object or bucket", .notFound)
        case (403, ""): return Failure("access denied (reading it needs s3:GetObject)", .usage)
        case (400, ""): return Failure("it cannot be read; an object under SSE-C cannot be joined", .usage)
        case (403, "AccessDenied") where request.query.contains(where: { $0.0 == "tagging" }):
            return Failure("access denied (keeping its tags needs s3:GetObjectTagging)", .usage)
        default: return nil
        }
    }

    private static let changed = Failure("it has changed meanwhile, so nothing was joined")

    private static func failure(_ cause: Failure, of object: S3Address) -> Failure {
        Failure(Terminal.printable("\(object): \(cause)"), cause.kind)
    }
}
