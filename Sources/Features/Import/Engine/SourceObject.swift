import ChunkClient
import Content
import Coordinator
import Encryption
import MetadataClient
import NIOCore
import ObjectStore
import Runtime
import StoreModel
import Synchronization

/// An object that only the source of a live import has; it can be read from the source, or be imported.
final class SourceObject: ObjectHandle {
    let remote: RemoteObject
    let summary: ObjectSummary
    fileprivate let transfer: VersionTransfer
    fileprivate let link: UpstreamLink

    init(_ remote: RemoteObject, transfer: VersionTransfer, link: UpstreamLink) async {
        var version = Version(describing: remote, in: transfer.target.bucket)
        if remote.encryption != nil, let key = try? await transfer.newKey(for: remote) {
            // The new encryption key is never used to encrypt data. It is attached only so that responses can name the
            // kind of encryption that the object will have after its import.
            version.encryption = VersionEncryption(key.wrapped)
        }
        self.remote = remote
        self.summary = version.summary(in: transfer.target.bucket)
        self.transfer = transfer
        self.link = link
    }

    var isLong: Bool { self.remote.size > Limit.chunkBytes }
    fileprivate var target: ObjectLocation { self.transfer.target }
    fileprivate var metadata: MetadataClient { self.transfer.versions.metadata }

    /// Imports the object from the source store, and returns once requests for its key can be answered from this
    /// cluster alone.
    ///
    /// The call also succeeds if another import or a client has written the key first.
    ///
    /// - Throws: `busy` if the import still runs after `patience`; `needsUpstream`; the errors of a put.
    func bringHere(within patience: Duration, for copy: CopyProgress? = nil) async throws(ClusterError) {
        do throws(ClusterError) {
            try await self.link.awaitImport(
                of: .content(self.target.key),
                isLong: self.isLong,
                patience: patience,
                for: copy
            ) {
                try await self.runImport()
            }
        } catch {
            try copy?.check()
            if (try? await self.isUntouched()) == false { return }
            // Reports an import that was cancelled, or whose outcome is unknown, as `busy`, so that the client retries.
            // A retry is safe because only the background import may have written something; the client's own request
            // has had no effect.
            throw [.outcomeUnknown, .cancelled].contains(error.code) ? ClusterError(.busy, cause: error) : error
        }
    }

    private func isUntouched() async throws(ClusterError) -> Bool {
        try await self.metadata.record(self.target).effectiveImportState == .untouched
    }

    private func runImport() async throws {
        // A large object may have waited long in the queue, so the key is checked again before the download.
        if self.isLong, try await !self.isUntouched() { return }
        let listed = try await self.transfer.source.entry(of: self.target.name.key) ?? self.remote
        let wanted = RemoteVersion(id: nil, size: self.remote.size, modified: listed.modified)
        guard let outcome = try await self.transfer.run(wanted)?.outcome else {
            throw RemoteError(.sourceChanged, "it was deleted while it was read")
        }
        if let refusal = outcome.refusal { throw ClusterError(refusal) }
    }

    func read(_ range: Range<UInt64>, key: CustomerKey?) -> any BodyReader {
        precondition(range.upperBound <= self.remote.size, "The range lies within the object.")
        return SourceStream(range, of: self)
    }

    /// Returns the sizes of the object's parts, without their ETags, which no response about an object shows.
    func parts() async throws(ClusterError) -> PartList? {
        let key = self.target.key
        var known: [UInt64]? {
            self.link.partSizes.withLock { $0.value(for: key) }.flatMap {
                $0.object == self.remote ? $0.sizes : nil
            }
        }
        if known == nil {
            try await self.link.awaitImport(of: .partSizes(key), isLong: false, patience: UpstreamLink.timeout) {
                let sizes = try await self.transfer.source.partSizes(of: self.remote, at: self.target.name.key)
                self.link.partSizes.withLock { $0.insert((self.remote, sizes), for: key) }
            }
        }
        guard let sizes = known else { throw ClusterError(.busy) }
        let etag = String(repeating: "0", count: 32)
        return PartList(
            zip(1..., sizes).compactMap { number, size in
                PartNumber(number).map {
                    PartList.Part(number: $0, size: size, etag: etag, checksum: nil)
                }
            }
        )
    }
}

/// Streams a range of the source's object to a client; the stream fails unless the whole range arrives.
private actor SourceStream: BodyReader {
    private let range: Range<UInt64>
    private let object: SourceObject
    private var open: (body: ImportedBody, place: UpstreamLink.Place)?

    init(_ range: Range<UInt64>, of object: SourceObject) {
        self.range = range
        self.object = object
    }

    func next() async throws(ClusterError) -> ByteBuffer? {
        guard let body = self.open?.body else {
            return self.range.isEmpty ? nil : try await self.begin()
        }
        do { return try await body.next() } catch { throw self.object.link.failure(error) }
    }

    private func begin() async throws(ClusterError) -> ByteBuffer? {
        let object = self.object
        let body = ImportedBody(
            object.transfer.source.read(self.range, of: object.remote, at: object.target.name.key),
            size: UInt64(self.range.count),
            of: object.transfer
        )
        self.open = (body, try UpstreamLink.Place(for: .stream, at: object.link))
        // Records the key's name in this cluster, so that later import runs fetch the key even if the source's listings
        // omit it. A failure to record it, for example on a full disk, is ignored, and the client's read continues.
        try? await object.metadata.changeImportState(of: object.target, by: .name)
        return try await object.link.ask { try await body.next() }
    }
}

extension Version {
    /// Creates a version that is not stored, to show clients the metadata of an object that is still at the import's
    /// source.
    ///
    /// The version has no content. It has no checksums either, because this cluster has not verified those that the
    /// source reports.
    init(describing object: RemoteObject, in bucket: BucketRecord) {
        var attributes = object.attributes
        attributes.access = ACL(owner: bucket.settings.access.owner)
        self.init(
            id: .unstored,
            etag: object.etag ?? "",
            size: object.size,
            modified: object.modified,
            checksums: [],
            content: .inline([]),
            parts: [],
            attributes: attributes
        )
        self.keptTime = object.modified
        self.listsMilliseconds = true
    }
}
