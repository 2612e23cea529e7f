import ChunkClient
import Content
import Encryption
import Manifests
import MetadataClient
import ObjectStore
import Register
import StoreModel

/// Reading parts of uploads.
extension ObjectOpener {
    /// Maximum attempts to read one part; a retry is needed if the upload is completed between the read of the upload
    /// and the read of the part.
    private static let attemptsMax = 3

    func openPart(_ number: PartNumber, of upload: UploadName) async throws(ClusterError) -> FoundPart {
        for _ in 0..<Self.attemptsMax {
            let (target, open) = try await self.metadata.findUpload(upload)
            guard let open else {
                let record = try await self.metadata.record(target)
                return try await self.completedPart(number, of: upload, target: target, record: record)
            }
            let key = target.part(number, of: open.id).key
            let generation = target.bucket.generation
            let body = try await self.metadata.read(key, generation: generation).body
            let whole = FoundPart.Whole.upload(UploadSummary(open))
            if let body {
                return FoundPart(whole, .part(try self.part(body, of: open, target: target)))
            }
            // Parts are removed after their upload is closed.
            if try await self.metadata.uploads.find(open.id, of: target) != nil {
                return FoundPart(whole, .absent)
            }
        }
        throw ClusterError(.busy, facts: ["attempts": "\(Self.attemptsMax)"])
    }

    private func part(_ body: [UInt8], of upload: Upload, target: ObjectLocation) throws(ClusterError) -> ReadablePart {
        let record: PartRecord
        do throws(RecordError) { record = try PartRecord(decoding: body) } catch {
            throw ClusterError(.internalError, cause: error)
        }
        let start = record.extents.isEmpty ? record.content.lowerBound : 0
        guard start + record.size <= record.segments.bytes ?? 0 else {
            throw ClusterError(.internalError, facts: ["size": "\(record.size)"])
        }
        return ReadablePart(
            etag: record.etag,
            size: record.size,
            modified: record.modified,
            checksums: record.checksums,
            reader: { range, key in
                let content = OpenUploadPart(
                    manifests: self.manifests,
                    target: target,
                    upload: upload,
                    record: record,
                    customerKey: key
                )
                return content.read(range)
            }
        )
    }

    /// A part of the version that an upload was completed to.
    private func completedPart(
        _ number: PartNumber,
        of upload: UploadName,
        target: ObjectLocation,
        record: ObjectRecord
    ) async throws(ClusterError) -> FoundPart {
        guard let version = record.versions.first(where: { $0.upload == upload.id }) else {
            throw ClusterError(.uploadNotFound)
        }
        let object = self.reader(of: version, at: target)
        let whole = FoundPart.Whole.object(object.summary)
        guard let parts = try await object.parts() else { return FoundPart(whole, .unknown) }
        guard let index = parts.index(of: number) else { return FoundPart(whole, .absent) }
        let part = parts[index]
        let place = parts.range(at: index)
        guard place.upperBound <= version.size else {
            throw ClusterError(.internalError, facts: ["end": "\(place.upperBound)"])
        }
        let start = place.lowerBound
        let readable = ReadablePart(
            etag: part.etag,
            size: part.size,
            modified: version.lastModified,
            checksums: part.checksum.map { [$0] } ?? [],
            reader: { object.read(start + $0.lowerBound..<start + $0.upperBound, key: $1) }
        )
        return FoundPart(whole, .part(readable))
    }
}

/// A part of an open upload, whose chunks stay as long as the upload is open.
struct OpenUploadPart: ChunkedContent {
    let manifests: ManifestStore
    let target: ObjectLocation
    let upload: Upload
    let record: PartRecord
    let customerKey: CustomerKey?

    var chunks: ChunkReplicas { self.manifests.chunks }
    var storageClass: StorageClass { self.upload.storageClass }

    /// Starts reading a range of the part's bytes.
    func read(_ range: Range<UInt64>) -> any BodyReader {
        let start = self.record.extents.isEmpty ? self.record.content.lowerBound : 0
        return ChunkReader(self, start + range.lowerBound..<start + range.upperBound)
    }

    func segments() async throws(ClusterError) -> [SegmentRun] { self.record.segments }

    func encryption(of segments: [SegmentRun]) async throws(ClusterError) -> EncryptedContent? {
        guard !self.record.extents.isEmpty else { return nil }
        guard let wrapped = self.upload.key else { throw ClusterError(.internalError) }
        let key = try self.manifests.metadata.keyring.unwrap(wrapped, with: self.customerKey)
        return EncryptedContent(self.record.extents, key: key)
    }

    /// Replaces `dataUnavailable` with `versionGone` if the upload is known to be closed.
    func explain(_ error: ClusterError) async -> ClusterError {
        guard error.code == .dataUnavailable else { return error }
        let found = await outcome { () throws(ClusterError) in
            try await self.manifests.metadata.uploads.find(self.upload.id, of: self.target)
        }
        guard case .success(nil) = found else { return error }
        return ClusterError(.versionGone, cause: error)
    }
}
