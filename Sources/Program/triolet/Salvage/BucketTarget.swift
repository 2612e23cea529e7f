import CommandSupport
import Glibc
import NIOCore
import NodeSettings
import ObjectStore
import S3Client
import S3Protocol
import Salvage
import StoreModel

/// Writes salvaged objects to an S3 bucket as `PREFIX/BUCKET/KEY`, with headers, tags and locks.
///
/// Versions are written oldest first, so a bucket with versioning keeps them all.
struct BucketTarget: SalvageTarget {
    let client: S3Client
    let bucket: String
    /// Empty, or ends with a slash.
    let prefix: String
    /// Larger objects are uploaded in parts of at least this size.
    var partBytes: UInt64 = 1 << 30

    func store(_ key: SalvagedKey, from salvage: Salvage) async throws -> [SalvageLoss] {
        let name = self.prefix + "\(key.name)"
        var losses: [SalvageLoss] = []
        for found in key.versions {
            do {
                if found.version.isMarker {
                    try await self.client.delete(name, in: self.bucket)
                } else {
                    try await self.put(name, found.version, salvage.body(of: found))
                }
            } catch is MissingContent {
                losses.append(SalvageLoss(key.name, .content(found.version.name)))
            } catch let failure as S3Failure where failure.code == "KeyTooLongError" {
                return [SalvageLoss(key.name, .nameTooLong)]
            } catch {
                throw Failure("cannot write \(name) to \(self.client.origin): \(PlainError.text(error))")
            }
        }
        return losses
    }

    private func put(_ name: String, _ version: Version, _ body: any BodySource) async throws {
        var headers: [HeaderField] = []
        MetadataHeaders.write(version.metadata) { headers.append(HeaderField($0.lowercased(), $1)) }
        let tags = version.tags.map {
            PercentEncoding.encode($0.key.utf8) + "=" + PercentEncoding.encode($0.value.utf8)
        }
        if !tags.isEmpty {
            headers.append(HeaderField("x-amz-tagging", tags.joined(separator: "&")))
        }
        // A store refuses a retention that has ended, and any lock in a bucket without object lock.
        var lock = version.lock
        if lock.legalHold == false { lock.legalHold = nil }
        let now = time(nil)
        if let until = lock.retention?.until, until <= now + 1 { lock.retention = nil }
        LockHeaders.write(lock) { headers.append(HeaderField($0, $1)) }
        guard version.size > self.partBytes else {
            try await self.client.put(name, in: self.bucket, count: version.size, headers: headers) {
                try await body.next()
            }
            return
        }
        try await MultipartUpload.run(
            to: name,
            in: self.bucket,
            headers: headers,
            create: { try await self.client.send($0).document() },
            abort: { _ = try? await self.client.send($0.abortRequest) },
            body: { upload in
                let parts = try await self.putParts(of: upload, name, version.size, body)
                _ = try await self.client.send(upload.completionRequest(of: parts))
            }
        )
    }

    private func putParts(
        of upload: MultipartUpload,
        _ name: String,
        _ size: UInt64,
        _ body: any BodySource
    ) async throws -> [MultipartUpload.Part] {
        let partBytes = max(self.partBytes, (size + UInt64(Limit.parts) - 1) / UInt64(Limit.parts))
        var parts: [MultipartUpload.Part] = []
        let slices = BodySlices(body)
        for (index, start) in stride(from: 0, to: size, by: Int(partBytes)).enumerated() {
            let end = min(start + partBytes, size)
            let response = try await self.client.put(
                name,
                in: self.bucket,
                query: upload.request(ofPart: index + 1).query,
                count: end - start
            ) { try await slices.next(before: end) }
            parts.append(.init(index + 1, etag: response.etag ?? ""))
        }
        return parts
    }
}

/// Cuts a body at the ends of the parts of an upload.
private actor BodySlices {
    private let body: any BodySource
    private var rest = ByteBuffer()
    private var offset: UInt64 = 0

    init(_ body: any BodySource) { self.body = body }

    /// The next bytes below the offset `end`; nil if there are none.
    func next(before end: UInt64) async throws -> ByteBuffer? {
        guard self.offset < end else { return nil }
        if self.rest.readableBytes == 0 { self.rest = try await self.body.next() ?? ByteBuffer() }
        let count = min(end - self.offset, UInt64(self.rest.readableBytes))
        guard count > 0 else { throw MissingContent() }
        self.offset += count
        return self.rest.readSlice(length: Int(count))
    }
}
