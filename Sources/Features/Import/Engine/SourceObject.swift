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

/// An object that only the source of a live move has: it is read from there, or imported.
final class SourceObject: ObjectHandle {
    let remote: RemoteObject
    let summary: ObjectSummary
    fileprivate let transfer: VersionTransfer
    fileprivate let link: UpstreamLink

    init(_ remote: RemoteObject, transfer: VersionTransfer, link: UpstreamLink) async {
        var version = Version(describing: remote, in: transfer.target.bucket)
        if remote.encryption != nil, let key = try? await transfer.newKey(for: remote) {
            // This key encrypts nothing; responses name its kind, as they will after the import.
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

    /// Returns once the key's record answers: after this import, another one, or a client's write.
    ///
    /// - Throws: `busy` if the import goes on after `patience`; `needsUpstream`; as a put does.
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
            // Whatever becomes of the import, the client's own request has had no effect.
            throw [.outcomeUnknown, .cancelled].contains(error.code) ? ClusterError(.busy, cause: error) : error
        }
    }

    private func isUntouched() async throws(ClusterError) -> Bool {
        try await self.metadata.record(self.target).effectiveOrigin == .untouched
    }

    private func runImport() async throws {
        // A long import may have waited long for its turn.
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

    /// The parts have their sizes, but no ETags: no response about an object shows those.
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

/// Passes a range of the source's object on; it fails unless all of it arrives.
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
        // Later runs then import the key even if no list has it. A full disk prevents no read.
        try? await object.metadata.changeOrigin(of: object.target, by: .name)
        return try await object.link.ask { try await body.next() }
    }
}

extension Version {
    /// What clients see of an object of the source; it has no content, and no unproven checksum.
    init(describing object: RemoteObject, in bucket: BucketRecord) {
        var attributes = object.attributes
        attributes.access = AccessList(owner: bucket.settings.access.owner)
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
