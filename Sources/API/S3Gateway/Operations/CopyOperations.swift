import HTTPServer
import NIOCore
import NIOHTTP1
import ObjectStore
import S3Protocol
import StoreModel

/// CopyObject and RenameObject.
final class CopyOperations: StoreClient {
    let store: any ObjectStore
    let settings: S3Settings
    let accessControl: AccessControl

    init(store: any ObjectStore, settings: S3Settings, accessControl: AccessControl) {
        self.store = store
        self.settings = settings
        self.accessControl = accessControl
    }

    func copyObject(_ request: GatewayRequest, identity: ResponseIdentity) async throws(S3Error) -> GatewayResponse {
        try RefusedCopyHeaders.checkObject(request.headers)
        var directives = try CopyDirectives(request.headers)
        request.record.update { [directives] in
            $0.source = "\(directives.source.bucket)/\(directives.source.key)"
        }
        var subject = request.subject
        subject.source = directives.source
        subject.condition = directives.condition.header
        let authorization = try await SourceAuthorization(
            of: .copyObject,
            from: directives.source,
            request,
            self.accessControl
        )
        if authorization.isOfTarget, !directives.changesSomething {
            // As in S3: this is how existing objects get a default encryption that was set later.
            let bucket = try await self.bucket(request)
            directives.changesSomething = PolicyEncryption(defaultOf: bucket, encryptsAll: false) != nil
        }
        var copy = try self.copyRequest(directives, request: request, authorization: authorization)
        copy.access = try await self.accessControl.newObjectAccess(request)
        copy.lock = try request.newLock()
        request.onRenewal { [access = copy.access] renewed, _ throws(S3Error) in
            try await authorization.renew(for: renewed)
            try await self.accessControl.checkNewObject(renewed, stillGets: access)
        }
        let keepAlive = KeepAliveResponse(self.store, self.settings, request, identity)
        return try await keepAlive.respond(root: "CopyObjectResult", stopping: .withClient) {
            [subject, copy] () async throws(S3Error) in
            let copied = try await self.copying(for: request, about: subject, as: authorization.reading) {
                () throws(ClusterError) in
                try await self.store.copy(copy)
            }
            Self.record(copied, record: request.record)
            var headers = Self.headers(copied)
            headers.addEncryption(copied.summary.encryption, in: self.store, for: request)
            return KeepAliveResponse.Content(headers: headers, write: Self.write(copied))
        }
    }

    private func copyRequest(
        _ directives: CopyDirectives,
        request: GatewayRequest,
        authorization: SourceAuthorization
    ) throws(S3Error) -> CopyRequest {
        let sourceKey = try request.customerKey(self.settings, prefix: EncryptionHeaders.customerOfSource)
        let source = authorization.name
        let target = request.object
        let changesNothing = authorization.isOfTarget && !directives.changesSomething
        let encryptsAll = self.settings.encryptsAll
        let sizeMax = self.settings.copyBytesMax
        let now = request.now
        var copy = CopyRequest(
            source: authorization.reading.scoped(source),
            target: target,
            mode: directives.mode,
            storageClass: directives.storageClass,
            metadata: directives.metadata,
            condition: WriteCondition(directives.condition),
            sizeMax: sizeMax,
            sourceCheck: { summary throws(ClusterError) in
                do throws(S3Error) {
                    try authorization.check(summary)
                    try sourceKey.check(opens: summary.encryption)
                    try directives.sourceConditions.checkCopy(of: summary, now: now)
                    // A move onto the same name relies on this refusal, and would delete next.
                    let encrypts = encryptsAll && summary.encryption == nil
                    if changesNothing, !encrypts { throw CopyDirectives.selfCopy }
                    guard summary.size <= sizeMax else {
                        throw CopyDirectives.tooLarge(
                            sizeMax,
                            cure: "Copy it in parts (UploadPartCopy), or raise the setting " + "s3.copy_limit."
                        )
                    }
                } catch {
                    throw ClusterError(.sourcePreconditionFailed, cause: error)
                }
            }
        )
        copy.websiteRedirect = directives.websiteRedirect
        copy.tags = directives.tags
        copy.encryption = try request.newEncryption(self.settings)
        copy.sourceKey = sourceKey
        copy.token = request.invocationID
        if let replica = try request.replica() {
            copy.replica = replica
            copy.condition = replica.condition
        }
        copy.sourceVersion = directives.source.versionName
        if let algorithm = directives.algorithm {
            copy.checksums = CopyChecksums(requiring: algorithm)
        }
        return copy
    }

    private static func write(_ copied: CopyResult) -> @Sendable (inout XMLWriter) -> Void {
        { writer in
            writer.element("LastModified", copied.summary.modified.calendarTime.iso8601)
            writer.element("ETag", "\"\(copied.summary.etag)\"")
            writer.element("ChecksumType", ifPresent: copied.summary.checksums.first?.type.rawValue)
            writer.checksums(copied.summary.checksums)
        }
    }

    private static func headers(_ copied: CopyResult) -> ResponseHeaders {
        var headers = ResponseHeaders()
        headers.add(name: "x-triolet-copy-mode", value: copied.mode.rawValue)
        headers.add(name: "x-triolet-copy-bytes-moved", value: String(copied.bytesMoved))
        headers.addVersion(copied.summary.name)
        headers.addExpiry(copied.summary.expiry)
        headers.addSourceVersion(copied.source)
        if copied.summary.storageClass != .standard {
            headers.add(name: "x-amz-storage-class", value: copied.summary.storageClass.rawValue)
        }
        return headers
    }

    private static func record(_ copied: CopyResult, record: RequestRecord) {
        record.update {
            $0.copyMode = copied.mode
            $0.chunksPulled = copied.chunksPulled
            $0.bytesMoved = copied.bytesMoved
            $0.bytesReferenced = copied.mode == .reference ? copied.summary.size : 0
        }
    }
}

extension ReadConditions {
    /// Checks the conditions on the source of a copy.
    func checkCopy(of source: ObjectSummary, now: CalendarTime) throws(S3Error) {
        switch self.evaluate(etag: source.etag, modified: source.modified.calendarTime, now: now) {
        case .holds: return
        // Only GET and HEAD answer 304 Not Modified; a copy fails with 412 instead.
        case .notModified(let condition), .failed(let condition):
            throw .preconditionFailed(condition)
        }
    }
}

extension CopyDirectives {
    fileprivate static let selfCopy = S3Error(
        .invalidRequest,
        "This copy request is illegal because it is trying to copy an object to itself without "
            + "changing the object's metadata, storage class, website redirect location or " + "encryption attributes."
    )

    static func tooLarge(_ bytesMax: UInt64, cure: String) -> S3Error {
        S3Error(
            .invalidRequest,
            "The specified copy source is larger than the maximum allowable size for a copy "
                + "source: \(bytesMax). \(cure)"
        )
    }
}
