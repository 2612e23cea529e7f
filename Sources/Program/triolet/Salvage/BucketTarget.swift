import CommandSupport
import Glibc
import NodeSettings
import ObjectStore
import OutgoingHTTP
import S3Client
import S3Protocol
import Salvage
import StoreModel
import Synchronization

/// Writes salvaged objects to an S3 bucket as `PREFIX/BUCKET/KEY`, with headers, tags and locks.
///
/// Versions are written oldest first, so a bucket with versioning keeps them all.
final class BucketTarget: SalvageTarget {
    /// A salvage may run for days, and cannot be resumed; so it outlasts an outage of five minutes.
    private static let pauses = TransferClient.pauses + [15, 30, 60, 60, 60, 60].map { Duration.seconds($0) }

    private let client: TransferClient
    private let traits: StoreTraits
    private let prefix: String
    private let partBytes: UInt64
    private let omittedHeaders = Mutex<Set<String>>([])

    /// `prefix` is empty, or ends with a slash; objects above `partBytes` are uploaded in parts of at least that size.
    init(session: S3Session, bucket: String, prefix: String, partBytes: UInt64) {
        self.client = TransferClient(session, bucket: bucket, pauses: Self.pauses)
        self.traits = StoreTraits(time: session.client.time)
        self.prefix = prefix
        self.partBytes = partBytes
    }

    func store(_ key: SalvagedKey, from salvage: Salvage) async throws -> [SalvageLoss] {
        let name = self.prefix + "\(key.name)"
        var losses: [SalvageLoss] = []
        for found in key.versions {
            do {
                if found.version.isMarker {
                    _ = try await self.client.send(S3Request(.delete, self.client.bucket, name))
                } else {
                    try await self.put(name, found.version, PartReader { salvage.body(of: found) })
                }
            } catch is MissingContent {
                losses.append(SalvageLoss(key.name, .content(found.version.name)))
            } catch let failure as S3Failure where failure.code == "KeyTooLongError" {
                return [SalvageLoss(key.name, .nameTooLong)]
            } catch {
                throw Failure("cannot write \(name) to \(self.client.s3.origin): \(PlainError.text(error))")
            }
        }
        return losses
    }

    private func put(_ name: String, _ version: Version, _ content: PartReader) async throws {
        guard version.size > self.partBytes else {
            _ = try await self.create(S3Request(.put, self.client.bucket, name).with(Self.headers(of: version))) {
                try await self.send(0..<version.size, of: content, with: $0)
            }
            return
        }
        let partBytes = max(self.partBytes, (version.size + UInt64(Limit.parts) - 1) / UInt64(Limit.parts))
        try await MultipartUpload.run(
            to: name,
            in: self.client.bucket,
            headers: Self.headers(of: version),
            create: { try await self.create($0, by: self.client.send).document() },
            abort: { await self.client.abort($0, of: name) },
            body: { upload in
                var parts: [MultipartUpload.Part] = []
                for start in stride(from: 0, to: version.size, by: Int(partBytes)) {
                    let range = start..<min(start + partBytes, version.size)
                    let response = try await self.send(
                        range,
                        of: content,
                        with: upload.request(ofPart: parts.count + 1)
                    )
                    parts.append(.init(parts.count + 1, etag: response.etag ?? ""))
                }
                _ = try await self.client.send(upload.completionRequest(of: parts)).document()
            }
        )
    }

    private static func headers(of version: Version) -> [HeaderField] {
        var headers = TagSet.headers(version.tags)
        MetadataHeaders.write(version.metadata) { headers.append(HeaderField($0, $1)) }
        // A store refuses a retention that has ended, and any lock in a bucket without object lock.
        var lock = version.lock
        if lock.legalHold == false { lock.legalHold = nil }
        let now = time(nil)
        if let until = lock.retention?.until, until <= now + 1 { lock.retention = nil }
        LockHeaders.write(lock) { headers.append(HeaderField($0, $1)) }
        return headers
    }

    /// Sends the request that has an object's headers, and warns once of each header that the store refuses.
    private func create(
        _ request: S3Request,
        by send: (S3Request) async throws -> S3Response
    ) async throws -> S3Response {
        try await self.traits.storing(request.headers) { headers in
            let response = try await send(request.with(headers))
            for name in request.headers.map(\.name)
            where headers.first(name) == nil && self.omittedHeaders.withLock({ $0.insert(name).inserted }) {
                Terminal.warn("the store refuses \(name), so objects are written without it; a folder would keep it")
            }
            return response
        }
    }

    /// Sends a range of the content with its MD5, without which Amazon stores no locked object.
    private func send(
        _ range: Range<UInt64>,
        of content: PartReader,
        with request: S3Request
    ) async throws -> S3Response {
        let digest = HeaderField("content-md5", Base64.text(try await content.md5(of: range)))
        return try await self.client.retrying { invocation in
            var request = request.with(request.headers + [digest, invocation])
            let cursor = try await content.cursor(for: range)
            request.body = .content(bytes: UInt64(range.count)) { try await cursor.next(before: range.upperBound) }
            return try await self.client.s3.send(request)
        }
    }
}
