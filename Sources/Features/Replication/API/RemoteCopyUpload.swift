import Cryptography
import Encryption
import NIOCore
import ObjectStore
import Replication
import Runtime
import S3Client
import S3Gateway
import S3Protocol
import StoreModel
import Synchronization

/// Sends one version to a target, in one request or in its original parts.
///
/// It uses server-side copies if the target already has an object with the same content, the twin.
final class RemoteCopyUpload: Sendable {
    private struct Part: Sendable {
        let number: Int
        let range: Range<UInt64>
        var checksum: Checksum?
        /// The MD5 of the part's content; empty if the part is copied at the target.
        var md5: [UInt8] = []
    }

    /// The target has refused to join parts of different sizes, as R2 does.
    private struct UnequalParts: Error {}

    private static let parallelParts = 4
    /// How often one request of an upload is tried, so that a short outage does not restart a large one.
    private static let attemptsMax = 5
    /// The part size for a large object whose original parts are unknown, or are refused.
    private static let partBytes: UInt64 = 64 << 20

    private let version: Version
    private let content: any ObjectHandle
    private let twin: TargetObject?
    private let old: TargetObject
    private let target: S3Target

    init(
        of version: Version,
        content: any ObjectHandle,
        twin: TargetObject?,
        replacing old: TargetObject,
        at target: S3Target
    ) {
        self.version = version
        self.content = content
        self.twin = twin
        self.old = old
        self.target = target
    }

    private var name: RemoteCopyName { self.old.name }
    private var isTriolet: Bool { self.target.profile.isTriolet }

    func run() async throws {
        var headers = self.attributes
        if self.version.encryption != nil { headers += try await self.encryption() }
        do {
            try await self.send(headers: headers, needsEqualParts: self.target.traits.has(.needsEqualParts))
        } catch is UnequalParts {
            try await self.send(headers: headers, needsEqualParts: true)
            self.target.traits.learn(.needsEqualParts)
        }
    }

    private func send(headers: [HeaderField], needsEqualParts: Bool) async throws {
        var headers = headers
        let isWholeCopy = self.twin?.object?.etag == self.version.etag && self.version.size <= Limit.objectBytes
        let parts = isWholeCopy ? [] : try await self.parts(needsEqualParts: needsEqualParts)
        guard parts.isEmpty else { return try await self.send(parts, headers: headers) }
        let whole = 0..<self.version.size
        if let twin = self.twin {
            headers +=
                self.source(twin)
                + ["x-amz-metadata-directive", "x-amz-tagging-directive"].map {
                    HeaderField($0, "REPLACE")
                }
            // The target copies the content from `twin`, an object with the same content that it already has. If that
            // object lacks this version's checksum, the request names the version's checksum algorithm, so that the
            // target computes that checksum for the copy.
            if let shown = self.wholeChecksum, shown != twin.object?.checksum {
                headers.append(Self.header(requesting: shown.algorithm))
            }
        } else {
            let known = self.version.hasOpaqueETag ? nil : Hexadecimal.bytes(self.version.etag)
            let md5 = if let known { known } else { try await self.md5(of: whole) }
            headers += [HeaderField("content-md5", Base64.text(md5))] + self.mark(etag: Hexadecimal.text(md5))
            if let shown = self.wholeChecksum { headers.append(Self.header(of: shown)) }
        }
        try await self.target.storing(headers) { headers in
            try await self.target.replace(self.old, by: self.version) { conditions in
                let request = self.name.request(.put).with(headers + conditions)
                try await self.write(request, content: self.twin == nil ? whole : nil)
            }
        }
    }

    /// The checksum of the whole object that a Triolet target has to compute and show; nil for a composite checksum of
    /// parts.
    private var wholeChecksum: Checksum? {
        self.version.checksums.first.flatMap { self.isTriolet && $0.parts == 0 ? $0 : nil }
    }

    private static func header(of checksum: Checksum) -> HeaderField {
        HeaderField(BodyChecks.prefix + checksum.algorithm.headerSuffix, checksum.text)
    }

    private static func header(requesting algorithm: Checksum.Algorithm) -> HeaderField {
        HeaderField("x-amz-checksum-algorithm", algorithm.headerSuffix.uppercased())
    }

    /// The headers with the version's metadata, tags, lock and storage class.
    private var attributes: [HeaderField] {
        var headers: [HeaderField] = []
        MetadataHeaders.write(self.version.metadata) { headers.append(HeaderField($0, $1)) }
        // Two metadata headers are not passed on. An existing replica mark is dropped, because the remote copy gets its
        // own. `x-amz-meta-snowball-auto-extract` is dropped, because it would make MinIO unpack the object as an
        // archive and write its files to arbitrary keys.
        headers.removeAll {
            [MetadataMark.header, "x-amz-meta-snowball-auto-extract"].contains($0.name)
        }
        LockHeaders.write(self.target.lock(of: self.version)) {
            headers.append(HeaderField($0, $1))
        }
        headers += TagSet.headers(self.version.tags)
        if self.isTriolet, self.version.storageClass != .standard {
            headers.append(HeaderField("x-amz-storage-class", self.version.storageClass.rawValue))
        }
        return headers
    }

    /// Returns the user metadata header that marks the uploaded object as a remote copy with this ETag.
    ///
    /// The result is empty if the target is a Triolet cluster, which receives the mark in a separate header and stores
    /// it outside the user metadata.
    private func mark(etag: String) -> [HeaderField] {
        self.isTriolet ? [] : [MetadataMark(of: self.version, at: self.name, etag: etag).field]
    }

    private func source(_ twin: TargetObject) -> [HeaderField] {
        let version = self.target.versionID(of: twin).map { "?versionId=" + PercentEncoding.encode($0.utf8) } ?? ""
        return [
            HeaderField(
                "x-amz-copy-source",
                PercentEncoding.encode(twin.name.path.utf8, escapingSlash: false) + version
            ),
            HeaderField("x-amz-copy-source-if-match", "\"\(twin.object?.etag ?? "")\""),
        ]
    }

    private func md5(of range: Range<UInt64>) async throws -> [UInt8] {
        let reader = self.content.read(range)
        return try await Digest.md5 { try await reader.next() }
    }

    // MARK: Encryption

    /// The headers that make the target encrypt the object: none for its default encryption, or else those of SSE-S3.
    ///
    /// Some stores ignore these headers. So they are first tried with one byte, in an upload that is then aborted.
    private func encryption() async throws -> [HeaderField] {
        if let known = self.target.encryption.withLock({ $0 }) { return known }
        var reason = "it ignores the request"
        for asked in [[], [HeaderField(EncryptionHeaders.algorithm, "AES256")]] {
            do {
                var confirmed = try await self.withUpload(headers: asked) { upload in
                    var part = upload.request(ofPart: 1)
                    part.body = .document([0])
                    let headers = try await self.write(part).fields
                    _ = try? await self.write(upload.abortRequest)
                    return headers
                }
                guard confirmed.first(EncryptionHeaders.algorithm) != nil else { continue }
                confirmed.removeAll {
                    ![EncryptionHeaders.algorithm, EncryptionHeaders.keyID].contains($0.name)
                }
                self.target.encryption.withLock { $0 = confirmed }
                return confirmed
            } catch let error as RemoteError where error.problem != .sourceUnavailable {
                reason = error.description
            }
        }
        throw RemoteError(.needsClusterKeys, "the target does not encrypt the object: \(reason)")
    }

    // MARK: Parts

    /// The version's original parts, so that the remote copy gets the same ETag; empty if the version is sent in one
    /// request.
    private func parts(needsEqualParts: Bool) async throws -> [Part] {
        let size = self.version.size
        var parts: [Part] = []
        if let list = try await self.content.parts() {
            let shown = self.version.checksums.first
            for part in (0..<list.count).map({ list[$0] }) {
                let start = parts.last?.range.upperBound ?? 0
                // Send a part's checksum only if the target is a Triolet cluster, since other stores know few
                // algorithms, and only if it has the algorithm of the object's checksum. A CRC64NVME is never sent,
                // because a Triolet target always computes that itself.
                let isSent =
                    self.isTriolet && part.checksum?.algorithm == shown?.algorithm && shown?.algorithm != .crc64nvme
                parts.append(
                    Part(
                        number: Int(part.number.value),
                        range: start..<start + part.size,
                        checksum: isSent ? part.checksum : nil
                    )
                )
            }
        }
        // An empty multipart object has no manifest that lists its parts, so its one empty part is made up here.
        if size == 0, self.version.isMultipart { return [Part(number: 1, range: 0..<0)] }
        if parts.last?.range.upperBound == size, parts.dropLast().allSatisfy({ $0.range.count >= Limit.partBytesMin }),
            !needsEqualParts || Self.areEqual(parts)
        {
            return parts
        }
        // R2 takes a little less in one request than S3 does.
        guard size > Limit.objectBytes - (self.isTriolet ? 0 : Limit.partBytesMin) else { return [] }
        let bytes = max(Self.partBytes, (size - 1) / UInt64(Limit.parts) + 1)
        return stride(from: 0, to: size, by: Int(bytes)).enumerated().map {
            Part(number: $0 + 1, range: $1..<min(size, $1 + bytes))
        }
    }

    /// Whether all parts but the last have one size, and the last is no larger.
    private static func areEqual(_ parts: [Part]) -> Bool {
        let sizes = parts.map(\.range.count)
        return sizes.dropLast().allSatisfy { $0 == sizes[0] } && sizes.max() == sizes.first
    }

    private func send(_ planned: [Part], headers: [HeaderField]) async throws {
        var parts = planned
        for index in parts.indices where self.twin == nil || parts[index].range.isEmpty {
            parts[index].md5 = try await self.md5(of: parts[index].range)
        }
        var headers =
            headers + self.mark(etag: "\(Hexadecimal.text(Digest.md5(of: parts.flatMap(\.md5))))-\(parts.count)")
        if let algorithm = parts[0].checksum?.algorithm {
            headers.append(Self.header(requesting: algorithm))
            if let whole = self.wholeChecksum {
                headers.append(HeaderField(ChecksumType.header, whole.type.rawValue))
            }
        }
        try await self.withUpload(headers: headers) { upload in
            let etags = try await self.send(parts, of: upload)
            let completion = upload.completionRequest(
                of: parts.map { .init($0.number, etag: etags[$0.number] ?? "", checksum: $0.checksum) }
            )
            do {
                // After any other error the completion may have taken effect.
                try await self.retrying(where: { $0.slowDown != nil }) { try await self.complete(by: completion) }
            } catch let error as RemoteError where error.refusal == .parts && !self.isTriolet && !Self.areEqual(parts) {
                throw UnequalParts()
            }
        }
    }

    private func complete(by completion: S3Request) async throws {
        // The target's key is checked again, because the parts may have taken hours, and some stores ignore the
        // condition of the completion.
        if !self.isTriolet { try await self.target.checkUnchanged(self.old) }
        try await self.target.replace(self.old, by: self.version) { try await self.write(completion.with($0)) }
    }

    /// Sends the parts, several at a time.
    ///
    /// - Returns: the ETag of each part, by its number.
    private func send(_ parts: [Part], of upload: MultipartUpload) async throws -> [Int: String] {
        try await withThrowingTaskGroup(of: (Int, String).self) { group in
            var etags: [Int: String] = [:]
            for (index, part) in parts.enumerated() {
                if index >= Self.parallelParts, let (number, etag) = try await group.next() {
                    etags[number] = etag
                }
                group.addTask {
                    let etag = try await self.retrying(where: { $0.problem == .sourceUnavailable }) {
                        try await self.send(part, of: upload)
                    }
                    return (part.number, etag)
                }
            }
            while let (number, etag) = try await group.next() { etags[number] = etag }
            return etags
        }
    }

    private func send(_ part: Part, of upload: MultipartUpload) async throws -> String {
        let request = upload.request(ofPart: part.number)
        if let twin = self.twin, !part.range.isEmpty {
            let range = HeaderField(
                "x-amz-copy-source-range",
                "bytes=\(part.range.lowerBound)-\(part.range.upperBound - 1)"
            )
            let headers = self.source(twin) + (part.range.count == self.version.size ? [] : [range])
            return try await self.write(request.with(headers)).document()["ETag"] ?? ""
        }
        var headers = [HeaderField("content-md5", Base64.text(part.md5))]
        if let checksum = part.checksum { headers.append(Self.header(of: checksum)) }
        return try await self.write(request.with(headers), content: part.range)[header: "etag"] ?? ""
    }

    private func retrying<Value>(
        where mayRepeat: (RemoteError) -> Bool,
        _ request: () async throws -> Value
    ) async throws -> Value {
        for failures in 0..<Self.attemptsMax - 1 {
            do { return try await request() } catch let error as RemoteError where mayRepeat(error) && !Task.isCancelled
            {
                await self.target.client.time.sleep(for: max(.seconds(failures * failures), error.slowDown ?? .zero))
            }
        }
        return try await request()
    }

    /// Creates a multipart upload at the remote copy's key, runs `body` with it, and aborts the upload if `body`
    /// throws.
    ///
    /// A failure of the abort is ignored; the incomplete upload is then left for a lifecycle rule of the target to
    /// remove.
    private func withUpload<Value>(headers: [HeaderField], body: (MultipartUpload) async throws -> Value) async throws
        -> Value
    {
        do {
            return try await MultipartUpload.run(
                to: self.name.key.description,
                in: self.name.bucket,
                headers: headers,
                create: { request in
                    try await self.target.storing(request.headers) { try await self.write(request.with($0)) }.document()
                },
                abort: { upload in
                    _ = try? await self.retrying(where: { $0.slowDown != nil }) {
                        try await self.write(upload.abortRequest)
                    }
                },
                body: body
            )
        } catch is S3Failure { throw RemoteError(.sourceInvalid, "its answer has no UploadId") }
    }

    /// Sends a request to the target, with a range of the version's content as its body.
    @discardableResult
    private func write(_ request: S3Request, content range: Range<UInt64>? = nil) async throws -> S3Response {
        guard let range else { return try await self.target.write(request, to: self.name) }
        let reader = self.content.read(range)
        return try await self.target.write(request, to: self.name, content: reader, bytes: UInt64(range.count))
    }
}
