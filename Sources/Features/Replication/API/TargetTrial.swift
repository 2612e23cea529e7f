import Cryptography
import ObjectStore
import Replication
import S3Client
import S3Protocol
import StoreModel

/// Finds what another store drops from objects, by storing a trial object and removing it.
///
/// If the key may not remove it, or a lock could keep it, only an upload is begun and aborted. That shows what the
/// store refuses, but not what it ignores.
struct TargetTrial {
    /// A part of an object besides its content.
    struct Attribute: Sendable {
        /// In the plural.
        let name: String
        fileprivate let header: HeaderField
        let isSet: @Sendable (ObjectSummary) -> Bool

        fileprivate init(_ name: String, _ header: HeaderField, isSet: @escaping @Sendable (ObjectSummary) -> Bool) {
            self.name = name
            self.header = header
            self.isSet = isSet
        }

        fileprivate init(_ header: String, _ value: String, _ field: @escaping @Sendable (ObjectMetadata) -> String?) {
            self.init("\(header) headers", HeaderField(header, value)) { field($0.metadata) != nil }
        }
    }

    private static let content = Array("A trial of triolet replication set; it may be deleted.\n".utf8)
    private static let mark = HeaderField(MetadataHeaders.prefix + "triolet-trial", "yes")
    private static let attributes = [
        Attribute("tags", HeaderField(TagSet.header, "trial=yes")) { !$0.tags.isEmpty },
        Attribute("website redirects", HeaderField(MetadataHeaders.redirect, "/")) {
            $0.metadata.websiteRedirect != nil
        },
        Attribute("Cache-Control", "no-cache", \.cacheControl),
        Attribute("Content-Disposition", "attachment", \.contentDisposition),
        Attribute("Content-Language", "en", \.contentLanguage),
        Attribute("Expires", "Thu, 01 Jan 2099 00:00:00 GMT", \.expires),
    ]

    /// What remote copies lack at the target.
    private(set) var dropped: [Attribute] = []
    /// Whether the sender will recognize its remote copies, by their user metadata and their ETags.
    private(set) var keepsMarks = true

    private let target: S3Target
    private let bucket: String
    private let key: String

    /// Runs the trial at `key`, which must be new.
    ///
    /// - Throws: `RemoteError`; its text names the trial object if that may be left.
    init(of target: S3Target, bucket: String, key: String) async throws(RemoteError) {
        self.target = target
        self.bucket = bucket
        self.key = key
        do {
            if !target.profile.hasObjectLock, (try? await self.remove(version: RemoteVersion.nullID)) != nil {
                try await self.tryObject()
            } else {
                try await self.tryUpload()
            }
        } catch { throw RemoteError(after: error) }
    }

    private var client: S3Client { self.target.client.patient }

    private func remove(version: String?) async throws {
        let query = [("versionId", self.target.profile.keepsVersions ? version : nil)]
        try await self.client.send(S3Request(.delete, self.bucket, self.key, query: query))
    }

    /// Sends a request with all attributes that the target takes, and notes the others.
    private mutating func create(by request: S3Request) async throws -> S3Response {
        let client = self.client
        let (response, sent) = try await self.target.storing(Self.attributes.map(\.header) + [Self.mark]) {
            (try await client.send(request.with($0)), $0)
        }
        self.dropped = Self.attributes.filter { !sent.contains($0.header) }
        return response
    }

    private mutating func tryUpload() async throws {
        let client = self.client
        try await MultipartUpload.run(
            to: self.key,
            in: self.bucket,
            headers: [],
            create: { try await self.create(by: $0).document() },
            abort: { _ in },
            body: { _ = try await client.send($0.abortRequest) }
        )
    }

    private mutating func tryObject() async throws {
        var put = S3Request(.put, self.bucket, self.key)
        put.body = .document(Self.content)
        let version = try await self.create(by: put)[header: "x-amz-version-id"]
        let head: Result<S3Response, any Error>
        do { head = .success(try await self.client.send(S3Request(.head, self.bucket, self.key))) } catch {
            head = .failure(error)
        }
        let tags = try? await self.client.send(S3Request(.get, self.bucket, self.key, query: [("tagging", "")]))
        do { try await self.remove(version: version) } catch {
            throw RemoteError(.sourceDenied, "the trial object \(self.key) is left: \(RemoteError(after: error))")
        }
        let found = try head.get()
        let hasTags = tags?.text.contains("<Key>trial</Key>") == true
        self.dropped = Self.attributes.filter {
            $0.header.name == TagSet.header ? !hasTags : found[header: $0.header.name] == nil
        }
        let isEncrypted = found[header: EncryptionHeaders.algorithm] != nil
        let isMD5 = found.etag?.lowercased() == Hexadecimal.text(Digest.md5(of: Self.content))
        self.keepsMarks = found.fields.contains(Self.mark) && (isMD5 || isEncrypted || found.etag == nil)
    }
}
