import CommandSupport
import NIOCore
import NodeProcess
import NodeSettings
import OutgoingHTTP
import S3Client
import S3Protocol
import StoreModel
import Synchronization

/// The requests that store one file.
///
/// Each range is read twice: first for its SHA-256 and its CRC64NVME, and then as the body. The server compares both,
/// so it stores only what the first read has seen.
extension Upload {
    private static let checksumHeader = "x-amz-checksum-crc64nvme"
    private static let checksumType = HeaderField(ChecksumType.header, ChecksumType.fullObject.rawValue)

    func store(_ file: LocalFile, as key: String, meter: TransferProgress.Meter) async throws -> TransferItem.Outcome {
        guard file.bytes <= Limit.assembledBytes else {
            throw Failure("an object has at most \(ByteSize.text(bytes: Limit.assembledBytes))")
        }
        if try await self.keepsObject(at: key, insteadOf: file) { return .kept }
        do {
            if file.bytes > TransferClient.partBytes {
                try await self.storeInParts(file, as: key, meter: meter)
            } else {
                var request = S3Request(.put, self.client.bucket, key)
                request.headers = self.headers(of: key) + self.conditions
                _ = try await self.send(0..<file.bytes, of: file, with: request, meter: meter)
            }
        } catch let failure as S3Failure {
            if failure.status == 412, self.existing == .keep { return .kept }
            // A change of the file explains a wrong digest better than the server can.
            try file.checkUnchanged()
            throw failure
        }
        return .copied(bytes: file.bytes)
    }

    /// Stores the empty object that stands for an empty folder; it never replaces an object.
    func storeMarker(as key: String) async throws -> TransferItem.Outcome {
        var request = S3Request(.put, self.client.bucket, key)
        request.headers = [HeaderField("if-none-match", "*")]
        do {
            guard try await self.client.send(request).etag != nil else { throw S3Options.otherServer }
        } catch let failure as S3Failure where failure.status == 412 { return .kept }
        return .copied(bytes: 0)
    }

    /// The condition also keeps an object that is written while the file is being sent.
    private var conditions: [HeaderField] {
        self.existing == .keep ? [HeaderField("if-none-match", "*")] : []
    }

    private func headers(of key: String) -> [HeaderField] {
        let guess = MediaTypes.type(of: key) ?? (self.isRecursive ? nil : MediaTypes.type(of: self.path))
        let type = self.contentType ?? guess ?? "application/octet-stream"
        return [HeaderField("content-type", type)]
            + (self.storageClass.map { [HeaderField("x-amz-storage-class", $0)] } ?? [])
    }

    private func keepsObject(at key: String, insteadOf file: LocalFile) async throws -> Bool {
        guard self.existing != .replace else { return false }
        do {
            var object = try await ObjectDigest(of: key, from: self.client)
            if self.existing == .keep { return true }
            try await object.findParts(of: key, at: self.client)
            return try await object.matches(file)
        } catch let failure as S3Failure where !TransferClient.isTransient(failure) {
            // The object is absent, or the user may write but not read it.
            return false
        }
    }

    private func storeInParts(_ file: LocalFile, as key: String, meter: TransferProgress.Meter) async throws {
        let algorithm = HeaderField("x-amz-checksum-algorithm", Checksum.Algorithm.crc64nvme.name)
        try await MultipartUpload.run(
            to: key,
            in: self.client.bucket,
            headers: self.headers(of: key) + [algorithm, Self.checksumType],
            create: { try await self.client.send($0).document() },
            abort: { await self.client.abort($0, of: key) },
            body: { try await self.store(file, in: $0, meter: meter) }
        )
    }

    private func store(_ file: LocalFile, in upload: MultipartUpload, meter: TransferProgress.Meter) async throws {
        let ranges = TransferClient.parts(of: file.bytes)
        let parts = try await ranges.indices.concurrentMap { index in
            try await self.send(ranges[index], of: file, with: upload.request(ofPart: index + 1), meter: meter)
        }
        try file.checkUnchanged()
        let whole = ComposedChecksum.fullObject(
            .crc64nvme,
            of: zip(parts, ranges).map { ($0.crc64.value, UInt64($1.count)) }
        )
        var request = upload.completionRequest(
            of: parts.enumerated().map { .init($0 + 1, etag: $1.etag, checksum: $1.crc64) }
        )
        request.headers =
            [HeaderField(Self.checksumHeader, Base64.text(whole ?? [])), Self.checksumType] + self.conditions
        guard try await self.client.send(request).document()["ETag"] != nil else { throw S3Options.otherServer }
    }

    /// Sends a range of a file as the body of a PUT.
    private func send(
        _ range: Range<UInt64>,
        of file: LocalFile,
        with request: S3Request,
        meter: TransferProgress.Meter
    ) async throws -> (etag: String, crc64: Checksum) {
        let checksums = try await file.checksums(of: range, by: [.sha256, .crc64nvme])
        try file.checkUnchanged()
        let headers = request.headers + [HeaderField(Self.checksumHeader, checksums[1].text)]
        let response = try await self.client.retrying { invocation in
            let rest = Mutex(range)
            do {
                var request = request.with(headers + [invocation])
                request.body = .content(bytes: UInt64(range.count), sha256: checksums[0].value) {
                    let buffer = try rest.withLock { try file.read(from: &$0) }
                    meter.add(bytes: buffer?.readableBytes ?? 0)
                    return buffer
                }
                return try await self.client.s3.send(request)
            } catch {
                meter.add(bytes: rest.withLock { $0.count } - range.count)
                throw error
            }
        }
        // A web server that is no S3 server may answer 200 without storing anything.
        guard let etag = response.etag else { throw S3Options.otherServer }
        guard [nil, checksums[1].text].contains(response[header: Self.checksumHeader]) else {
            throw Failure("the server has stored other content than was sent")
        }
        return (etag, checksums[1])
    }
}
