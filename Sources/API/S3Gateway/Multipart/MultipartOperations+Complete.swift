import Encryption
import HTTPServer
import ObjectStore
import Runtime
import S3Protocol
import StoreModel

extension MultipartOperations {
    func completeUpload(_ request: GatewayRequest, identity: ResponseIdentity) async throws(S3Error) -> GatewayResponse
    {
        let condition = try TargetCondition(request.headers)
        let upload = try request.upload()
        let expected = try CompletionChecks(request.headers)
        // A completion needs no key of SSE-C, but one that it names must be the upload's.
        let namesKey = request.headers.first(EncryptionHeaders.customer + "key") != nil
        let key = namesKey ? try request.customerKey(self.settings) : nil
        let list = try await self.completedParts(request)
        var complete = Self.completion(of: upload, list: list, condition: condition, expected: expected, key: key)
        complete.token = request.invocationID
        complete.allowsSmallParts = try JoinHeader.smallParts.isSet(in: request.headers)
        complete.customerKey = key
        if try JoinHeader.sameTags.isSet(in: request.headers) {
            // The comparison shows the tags.
            let context = try request.policyContext(version: nil)
            let reading = try request.authorize(.init(.getObjectTagging), key: request.object.key, context: context)
            complete.tagsCheck = { object throws(ClusterError) in
                do throws(S3Error) { try reading.check(.read, on: object) } catch {
                    throw ClusterError(.notAuthorized, cause: error)
                }
            }
        }
        complete.partChecksums = expected.partChecksums
        if let replica = try request.replica() {
            complete.replica = replica
            complete.condition = replica.condition
        }
        complete.accessCheck = { list, settings throws(ClusterError) in
            try AccessControl.checkInherited(list, settings)
            // The sender may have lost the right to publish since the creation of the upload.
            guard list.isPublic, ObjectOwnership(of: settings) != .enforced else { return }
            do throws(S3Error) {
                try AccessControl.checkGrants(in: list, of: request, context: request.authorization.context)
            } catch { throw ClusterError(.preconditionFailed, cause: error) }
        }
        request.onRenewal { renewed, _ throws(S3Error) in _ = try renewed.replica() }
        var subject = request.uploadSubject
        subject.condition = condition.header
        let keepAlive = KeepAliveResponse(self.store, self.settings, request, identity)
        return try await keepAlive.respond(root: "CompleteMultipartUploadResult") {
            [subject, complete] () async throws(S3Error) in
            let outcome = try await self.withS3Errors(subject) { () throws(ClusterError) in
                try await self.store.completeUpload(complete)
            }
            switch outcome {
            case .refused(let refusal):
                throw S3Error(refusal, upload: upload.id, size: expected.size)
            case .completed(let summary):
                // A repeated completion finds no upload any more.
                if key != nil, summary.encryption != nil {
                    try key.check(continues: summary.encryption)
                }
                return self.content(summary, request: request)
            }
        }
    }

    private func completedParts(_ request: GatewayRequest) async throws(S3Error) -> CompletedParts {
        let body = try await request.wholeBody(
            bytesMax: CompletedParts.bodyBytes,
            // Checksum headers describe the object, not this body.
            ignoresChecksums: true
        )
        // Parsing 10,000 parts would delay other requests of the event loop.
        let list = await self.threads.run {
            Result { () throws(S3Error) in try CompletedParts(parsing: body) }
        }
        return try list.get()
    }

    private static func completion(
        of upload: UploadName,
        list: CompletedParts,
        condition: TargetCondition,
        expected: CompletionChecks,
        key: CustomerKey?
    ) -> CompleteUploadRequest {
        let claims = list.parts.map { PartClaim($0.number, etag: $0.etag, checksums: $0.checksums) }
        return CompleteUploadRequest(
            upload: upload,
            parts: claims,
            condition: WriteCondition(condition),
            size: expected.size,
            checksums: { summary, parts throws(ClusterError) in
                do throws(S3Error) {
                    if key != nil { try key.check(continues: summary.encryption) }
                    return try expected.compose(summary.checksum, parts, claims)
                } catch {
                    throw ClusterError(.preconditionFailed, cause: error)
                }
            }
        )
    }

    private func content(_ summary: ObjectSummary, request: GatewayRequest) -> KeepAliveResponse.Content {
        var headers = ResponseHeaders()
        headers.addNewVersion(summary.name)
        headers.addExpiry(summary.expiry)
        let isOpened = request.maySeeChecksums(of: summary.encryption, self.settings)
        if isOpened { headers.addEncryption(summary.encryption, in: self.store, for: request) }
        let checksums = isOpened ? summary.checksums : []
        return KeepAliveResponse.Content(
            headers: headers,
            write: { writer in
                writer.element("Location", request.url(of: request.target.canonicalPath))
                writer.element("Bucket", request.bucket.text)
                writer.element("Key", request.object.key.description)
                writer.element("ETag", "\"\(summary.etag)\"")
                writer.checksums(checksums)
                writer.element("ChecksumType", ifPresent: checksums.first?.type.rawValue)
            }
        )
    }
}

/// The expected properties of the object: headers of CompleteMultipartUpload.
private struct CompletionChecks: Sendable {
    private let type: ChecksumType?
    private let checksum: ExpectedChecksum?
    /// `x-amz-mp-object-size`: bytes of the object.
    let size: UInt64?

    init(_ headers: [HeaderField]) throws(S3Error) {
        self.type = try ChecksumType(headers)
        self.checksum = try ExpectedChecksum(headers)
        let name = "x-amz-mp-object-size"
        guard let text = headers.first(name) else {
            self.size = nil
            return
        }
        guard let size = UInt64(text) else {
            throw S3Error(.invalidRequest, "Value for \(name) header is invalid: '\(text)'")
        }
        self.size = size
    }

    /// How the parts have to be read so that the client's CRC64NVME can be compared; nil if they need not be.
    @Sendable func partChecksums(_ upload: UploadSummary, _ parts: [PartSummary]) -> CopyChecksums? {
        guard upload.checksum == nil, let checksum, checksum.checksum.algorithm == .crc64nvme, checksum.parts == nil,
            parts.checksum(by: .crc64nvme) == nil
        else { return nil }
        return CopyChecksums(requiring: .crc64nvme)
    }

    /// The checksum of the object, of the kind that the upload was created with.
    ///
    /// `claims` are the stored `parts` as the client named them. The object has no checksum if a part has none, because
    /// it was copied without reading its bytes.
    func compose(_ kind: ChecksumKind?, _ parts: [PartSummary], _ claims: [PartClaim]) throws(S3Error) -> [Checksum] {
        guard let kind else { return try self.combine(parts, claims: claims) }
        try self.check(kind)
        var found: [ComposedChecksum.Part] = []
        for (part, claim) in zip(parts, claims) {
            guard let own = part.checksums.first(where: { $0.algorithm == kind.algorithm }) else { continue }
            if let other = claim.uncheckedAlgorithm(for: part) {
                throw S3Error(
                    .badDigest,
                    "The \(other.headerSuffix) you specified for part \(part.number) did not match "
                        + "what we received."
                )
            }
            if kind.isComposite, !claim.checksums.contains(where: { $0.algorithm == own.algorithm }) {
                throw Self.missing(kind, part: part)
            }
            found.append((own.value, part.size))
        }
        guard found.count == parts.count else {
            guard self.checksum == nil else { throw Self.mismatch(kind.algorithm) }
            return []
        }
        let composed = kind.compose(found)
        if let checksum {
            let isCount = checksum.parts.map { $0 == parts.count } ?? true
            guard isCount, checksum.checksum.value == composed?.value else {
                throw Self.mismatch(kind.algorithm)
            }
        }
        guard let composed else { return [] }
        // Clients do not see the CRC64NVME; a copy in ranges gets it.
        let crc64 = kind.algorithm == .crc64nvme ? nil : parts.checksum(by: .crc64nvme)
        return [composed, crc64].compactMap(\.self)
    }

    /// Algorithms that S3 rejects here unless the upload was created with them.
    private static let declaredOnly: Set<Checksum.Algorithm> = [.sha512, .md5, .xxhash64, .xxhash3, .xxhash128]

    /// The checksum of an object whose upload was created without an algorithm.
    ///
    /// It is a CRC64NVME, and as in S3 only that is compared: some clients add the CRC32 of the body to every request.
    private func combine(_ parts: [PartSummary], claims: [PartClaim]) throws(S3Error) -> [Checksum] {
        for (part, claim) in zip(parts, claims) where claim.uncheckedAlgorithm(for: part) != nil {
            throw S3Error(
                .invalidPart,
                nil,
                [.init("PartNumber", claim.number.description), .init("ETag", claim.etag)]
            )
        }
        guard self.type == nil else { throw Self.otherMode("null") }
        if let expected = self.checksum {
            let algorithm = expected.checksum.algorithm
            guard !Self.declaredOnly.contains(algorithm) else {
                throw S3Error(
                    .invalidRequest,
                    "Checksum Type mismatch occurred, expected checksum Type: null, actual "
                        + "checksum Type: \(algorithm.headerSuffix)"
                )
            }
            if algorithm == .crc64nvme, expected.parts == nil, let combined = parts.checksum(by: algorithm),
                combined != expected.checksum
            {
                throw Self.mismatch(algorithm)
            }
        }
        return parts.checksum.map { [$0] } ?? []
    }

    private func check(_ kind: ChecksumKind) throws(S3Error) {
        if let type, type != kind.type { throw Self.otherMode(kind.type.rawValue) }
        if let checksum, checksum.checksum.algorithm != kind.algorithm {
            throw Self.mismatch(kind.algorithm)
        }
    }

    private static func otherMode(_ mode: String) -> S3Error {
        S3Error(
            .invalidRequest,
            "The upload was created using the \(mode) checksum mode. The complete request must use "
                + "the same checksum mode."
        )
    }

    private static func missing(_ kind: ChecksumKind, part: PartSummary) -> S3Error {
        S3Error(
            .invalidRequest,
            "The upload was created using a \(kind.algorithm.headerSuffix) checksum. The complete "
                + "request must include the checksum for each part. It was missing for part "
                + "\(part.number) in the request."
        )
    }

    private static func mismatch(_ algorithm: Checksum.Algorithm) -> S3Error {
        S3Error(.badDigest, "The \(algorithm.headerSuffix) you specified did not match the calculated checksum.")
    }
}

extension S3Error {
    /// The error for a list of parts that was refused.
    fileprivate init(_ refusal: PartRefusal, upload: UploadID, size: UInt64?) {
        switch refusal {
        case .noParts: self.init(.invalidRequest, "You must specify at least one part")
        case .notAscending:
            self.init(.invalidPartOrder, nil, [Element("UploadId", upload.description)])
        case .invalid(let claim):
            self.init(
                .invalidPart,
                nil,
                [
                    Element("UploadId", upload.description),
                    Element("PartNumber", claim.number.description),
                    Element("ETag", claim.etag),
                ]
            )
        case .lost(let claim):
            self.init(
                .invalidPart,
                "The content of this part was lost with a disk. Upload the part again.",
                [
                    Element("UploadId", upload.description),
                    Element("PartNumber", claim.number.description),
                    Element("ETag", claim.etag),
                ]
            )
        case .tooSmall(let claim, let bytes, let least):
            self.init(
                .entityTooSmall,
                nil,
                [
                    Element("ProposedSize", String(bytes)),
                    Element("MinSizeAllowed", String(least)),
                    Element("PartNumber", claim.number.description),
                    Element("ETag", claim.etag),
                ]
            )
        case .otherSize(let bytes):
            self.init(
                .invalidRequest,
                "The provided 'x-amz-mp-object-size' header value \(size ?? 0) does not match "
                    + "what was computed: \(bytes)"
            )
        }
    }
}

extension PartClaim {
    /// An algorithm by which the client names a checksum that the part does not have.
    fileprivate func uncheckedAlgorithm(for part: PartSummary) -> Checksum.Algorithm? {
        self.checksums.map(\.algorithm).first { part.checksums[ofContent: $0] == nil }
    }
}
