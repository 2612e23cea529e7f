import Content
import Coordinator
import Encryption
import MetadataClient
import NIOCore
import ObjectStore
import Runtime
import StoreModel

/// Downloads one version from the source, verifies it, and commits it (rule UP-5).
struct VersionTransfer: Sendable {
    let source: any RemoteStore
    let target: ObjectLocation
    /// The key's `ImportState` from before the request to the source was sent.
    ///
    /// It says how often the import had written the key by then, or that a client had changed it.
    let importState: ImportState
    let versions: VersionWriter
    /// The page of the run, which has its limits and progress; nil if a client's request has caused the transfer.
    var page: ImportPage?

    private var key: ObjectKey { self.target.name.key }
    private var metadata: MetadataClient { self.versions.metadata }

    /// Imports the version.
    ///
    /// - Returns: nil if the source does not have the version; a result without an object for a delete marker.
    func run(
        _ listed: RemoteVersion
    ) async throws(ClusterError) -> (outcome: ImportChange.Outcome, object: RemoteObject?)? {
        let now = self.metadata.ballots.now()
        let id = VersionID(at: max(now, self.page?.step.job.created ?? now), random: self.mark(of: listed))
        return try await self.versions.withDraft(at: self.target, admission: .quota(bytes: listed.size), id: id) {
            draft throws(ClusterError) in
            guard !listed.isMarker else {
                let marker = Version(marker: id, isNull: false, modified: id.time, access: self.access)
                return (try await self.commit(marker, of: listed, at: listed.modified, in: draft), nil)
            }
            let downloaded: (version: Version, object: RemoteObject)?
            do {
                downloaded =
                    if let page = self.page {
                        try await page.request(bytes: listed.size) { _ in
                            try await self.download(listed, into: draft)
                        }
                    } else { try await self.download(listed, into: draft) }
            } catch { throw error as? ClusterError ?? ClusterError(.bodyInvalid, cause: error) }
            guard let (version, object) = downloaded else { return nil }
            // The time from the list is preferred, because only lists have milliseconds.
            let time = listed.modified.seconds == object.modified.seconds ? listed.modified : object.modified
            return (try await self.commit(version, of: listed, at: time, in: draft), object)
        }
    }

    /// Downloads a version whose content this cluster has lost from the source again, and makes the version point to
    /// the new content.
    ///
    /// `stored` is the version in this cluster, and `id` is its version id at the source.
    ///
    /// - Returns: false if the source no longer has this content, or the key no longer has this version.
    func refetch(_ stored: Version, from id: String?) async throws(ClusterError) -> Bool {
        guard let page = self.page, case .manifest(let lost, _, _, _) = stored.content else {
            preconditionFailure("Only a run fetches content again, and only that of a manifest.")
        }
        // Only the disks need room: the version is already counted in the quotas.
        return try await self.versions.withDraft(at: self.target, admission: .diskOnly, id: stored.id) {
            draft throws(ClusterError) in
            let content: DraftContent?
            do {
                content = try await page.request(bytes: stored.size) { _ in
                    try await self.download(like: stored, from: id, into: draft)
                }
            } catch { throw error as? ClusterError ?? ClusterError(.bodyInvalid, cause: error) }
            guard let content else { return false }
            await self.metadata.environment.failpoint(.job)
            return try await draft.replaceContent(lost, by: draft.version(of: content, like: stored))
        }
    }

    /// Downloads the version again.
    ///
    /// - Returns: nil unless the downloaded content has the digests that `stored` had when it was imported.
    private func download(
        like stored: Version,
        from id: String?,
        into draft: VersionDraft
    ) async throws -> DraftContent? {
        guard let remote = try await self.source.open(self.key, version: id), remote.object.size == stored.size,
            remote.object.etag ?? stored.etag == stored.etag, [PartRun](sizes: remote.partSizes) == stored.parts
        else { return nil }
        let parts: @Sendable () async -> PartList? = { await remote.partsAtEnd()?.list }
        // Encrypts the new download with the version's existing content key. A concurrent key rotation may already have
        // read that key and would write it back over a new one, which would leave the content unreadable.
        let key = try stored.encryption.map { try self.metadata.keyring.unwrap($0.key, with: nil) }
        let content = try await draft.store(
            ImportedBody(remote, size: stored.size, of: self),
            announced: stored.size,
            as: stored.storageClass,
            bytesMax: stored.size,
            key: key,
            parts: remote.partSizes.isEmpty ? nil : parts
        )
        let etag = await remote.partsAtEnd()?.etag ?? content.etag
        guard await remote.checksumsAtEnd().last == stored.checksums.last,
            stored.hasOpaqueETag || etag == stored.etag.lowercased()
        else { throw RemoteError(.sourceDamaged, "the content is not what was imported") }
        return content
    }

    /// A 24-bit hash of the object's key.
    ///
    /// If the source's object has no version id, ``mark(of:)`` puts this hash into the top 24 bits of `id.low` of the
    /// imported version. Comparing those bits with the hash later distinguishes an imported version from one that a
    /// client has written.
    var keyHash: UInt64 { Idempotency.hash { self.key.encode(into: &$0) } >> 40 }

    /// Returns the import mark of a source version, which becomes the last 64 bits of the id of its imported copy.
    ///
    /// If the source version has an id, the mark is a hash of the key and that id, so later runs of the import can
    /// compute it again to find the copy. Otherwise it consists of ``keyHash`` and 40 random bits.
    func mark(of listed: RemoteVersion) -> UInt64 {
        guard let id = listed.id else {
            return self.keyHash << 40 | self.metadata.environment.random.next() >> 24
        }
        return Idempotency.hash { writer in
            self.key.encode(into: &writer)
            writer.writeString(id)
            writer.write(listed.isMarker)
            if id == RemoteVersion.nullID { writer.write(listed.modified.seconds) }
        }
    }

    private var access: ACL { ACL(owner: self.target.bucket.settings.access.owner) }

    private func commit(
        _ version: Version,
        of listed: RemoteVersion,
        at time: HybridTime,
        in draft: VersionDraft
    ) async throws(ClusterError) -> ImportChange.Outcome {
        var version = version
        version.keep(time, listingMilliseconds: true)
        await self.metadata.environment.failpoint(.job)
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.importIgnoresState),
            try await self.metadata.record(self.target).importState == .local
        {
            return .done(newest: try await draft.commit(version, if: .none).version)
        }
        #endif
        return try await draft.commit(
            imported: version,
            isNull: listed.id.map { $0 == RemoteVersion.nullID },
            after: self.importState
        )
    }

    private func download(
        _ listed: RemoteVersion,
        into draft: VersionDraft
    ) async throws -> (version: Version, object: RemoteObject)? {
        guard let remote = try await self.source.open(self.key, version: listed.id) else { return nil }
        let object = remote.object
        // The object must not be larger than the list has said, because the quotas were checked for the listed size.
        guard object.size <= listed.size else {
            throw RemoteError(.sourceChanged, "it is longer than the list says")
        }
        try self.target.bucket.checkAccepts(object.attributes.lock)
        let body = ImportedBody(remote, size: object.size, of: self)
        let parts: @Sendable () async -> PartList? = { await remote.partsAtEnd()?.list }
        var content = try await draft.store(
            body,
            announced: object.size,
            as: object.attributes.storageClass,
            bytesMax: object.size,
            key: try await self.newKey(for: object),
            parts: remote.partSizes.isEmpty ? nil : parts
        )
        let computed = await remote.partsAtEnd()?.etag ?? content.etag
        content.etag = object.etag ?? computed
        content.hasOpaqueETag = content.etag.lowercased() != computed
        content.checksums = await remote.checksumsAtEnd()
        content.parts = [PartRun](sizes: remote.partSizes)

        var attributes = object.attributes
        attributes.access = self.access
        let version = try draft.version(of: content, attributes: attributes, modified: self.metadata.ballots.now())
        try await self.verify(version, from: remote, id: listed.id)
        return (version, object)
    }

    /// Throws if the stored content differs from the source's, as far as the source's ETag and checksum can show that.
    private func verify(_ version: Version, from remote: any RemoteContent, id: String?) async throws {
        let object = remote.object
        let changed = RemoteError(.sourceChanged, "it has changed while it was read")
        switch ContentProof(of: version, claimed: object, parts: remote.partSizes.count) {
        case .md5, .checksum: return
        case .refuted: throw RemoteError(.sourceDamaged, "the content has another checksum")
        case .length: break
        case .doubtful:
            // The ETag looks like an MD5, but differs from the MD5 of the downloaded content. Either the download was
            // damaged, or the ETag is not an MD5. So download the object again, and accept it only if the checksums of
            // both downloads are equal: damage in transit would not give the same bytes twice.
            guard let second = try await self.source.open(self.key, version: id),
                second.object.isSameVersion(as: object)
            else { throw changed }
            let body = ImportedBody(second, size: object.size, of: self)
            while try await body.next() != nil {}
            guard await second.checksumsAtEnd() == version.checksums else { throw changed }
        }
        let again = try await self.source.describe(self.key, version: id, copy: nil)
        guard again?.isSameVersion(as: object) == true else { throw changed }
    }

    /// Creates the key that encrypts the content of an imported object.
    ///
    /// If the source's object names an encryption key that this cluster does not have, this cluster's default
    /// encryption key is used instead.
    func newKey(for object: RemoteObject) async throws(ClusterError) -> ContentKey? {
        let keyring = self.metadata.keyring
        do throws(ClusterError) {
            return try await keyring.newKey(object.encryption, in: self.target.bucket)
        } catch {
            guard error.code == .unknownKey, object.encryption != nil else { throw error }
            return try await keyring.newKey(.named(KeyVersion.defaultName), in: self.target.bucket)
        }
    }
}

/// The evidence that an imported version has the same content as at its source; pure.
enum ContentProof: Hashable {
    case md5, checksum
    /// Only the length was compared, because the source has no digest that can be computed here.
    case length
    /// The ETag looks like an MD5, but differs from the content's MD5; the clients of some stores can choose an ETag.
    case doubtful
    /// The content could not be verified by the source's ETag, and the checksum that the source reports differs from
    /// the checksum of the downloaded content.
    case refuted

    /// Determines the evidence by comparing the imported version `stored` with the ETag and the checksum that the
    /// source reports in `object`.
    ///
    /// `parts` is the number of the object's parts whose sizes are known.
    init(of stored: Version, claimed object: RemoteObject, parts: Int) {
        // The digests of a multipart object can be computed only if the sizes of all its parts are known.
        let isComputable = object.partCount ?? 0 == parts
        if object.etag != nil, !stored.hasOpaqueETag {
            self = .md5
        } else if let claimed = object.checksum, stored.checksums.first?.value == claimed.value {
            self = .checksum
        } else if let claimed = object.checksum, isComputable || claimed.algorithm == .crc64nvme,
            [0, parts].contains(Int(claimed.parts))
        {
            self = .refuted
        } else {
            let digest = object.etag.flatMap { Hexadecimal.bytes(String($0.prefix { $0 != "-" })) }
            let isUnderKMS = object.encryption ?? .managed != .managed
            self = digest?.count == 16 && isComputable && !isUnderKMS ? .doubtful : .length
        }
    }

    var subject: ImportCounts.Subject {
        switch self {
        case .md5: .verifiedByMD5
        case .checksum: .verifiedByChecksum
        case .length, .doubtful, .refuted: .verifiedByLength
        }
    }
}

/// The body of a download from the source; it must have exactly `size` bytes, and is slowed to the run's bandwidth
/// limit.
actor ImportedBody: BodySource {
    private let content: any BodySource
    private let size: UInt64
    private let transfer: VersionTransfer
    private var bytes: UInt64 = 0

    init(_ content: any BodySource, size: UInt64, of transfer: VersionTransfer) {
        self.content = content
        self.size = size
        self.transfer = transfer
    }

    deinit { self.transfer.page?.step.tally.withdraw(bytes: self.bytes) }

    func next() async throws -> ByteBuffer? {
        guard !Task.isCancelled else { throw ClusterError(.cancelled) }
        let buffer = try await self.content.next()
        let count = buffer?.readableBytes ?? 0
        self.bytes += UInt64(count)
        self.transfer.page?.step.tally.show(bytes: UInt64(count))
        #if INJECTED_BUGS
        if self.transfer.versions.metadata.settings.injects(.importTrustsLength) { return buffer }
        #endif
        let size = self.size
        guard buffer == nil ? self.bytes == size : self.bytes <= size else {
            throw RemoteError(.sourceUnavailable, "it has sent \(self.bytes) of \(size) bytes")
        }
        await self.transfer.page?.bandwidth?.pace(bytes: count)
        return buffer
    }
}
