import NIOHTTP1
import ObjectStore
import S3Protocol
import StoreModel

extension CopyOperations {
    func renameObject(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        let target = request.object
        let named = try RenameSource(parsing: request.headers.first(RenameSource.header), in: request.bucket)
        let key = named.key
        guard key.bytes.last != 0x2F, target.key.bytes.last != 0x2F else {
            throw S3Error(.invalidRequest, "Keys that end with a slash cannot be renamed.")
        }
        let source = CopySource(request.bucket, key)
        request.record.update { $0.source = "\(source.bucket)/\(source.key)" }
        let authorization = try await SourceAuthorization(of: .renameObject, from: source, request, self.accessControl)
        let etag = request.headers.first("x-amz-rename-source-if-match")
        try self.accessControl.checkDeletion(
            of: key,
            version: nil,
            ifMatch: etag,
            request: request,
            context: request.policyContext(version: nil)
        )
        var subject = request.subject
        subject.source = source
        var rename = Self.renameRequest(key, request: request, authorization: authorization)
        rename.token = request.renameToken
        rename.accessCheck = AccessControl.checkInherited
        subject.condition = RenameConditions.first(of: request.headers)
        do throws(S3Error) {
            _ = try await self.withS3Errors(subject, redactedFor: authorization.reading) { () throws(ClusterError) in
                try await self.store.rename(rename)
            }
        } catch {
            guard error.code == .noSuchKey, named.isAmbiguous else { throw error }
            throw S3Error(
                .noSuchKey,
                "The specified key does not exist. A source without a leading slash is a key as it"
                    + " stands. To name the bucket, too, send" + " /\(XMLWriter.printable(key.description)).",
                error.elements
            )
        }
        return .empty(.ok)
    }

    private static func renameRequest(
        _ key: ObjectKey,
        request: GatewayRequest,
        authorization: SourceAuthorization
    ) -> RenameRequest {
        let target = request.object
        let now = request.now
        let conditions = RenameConditions(request.headers, now: now)
        let ofSource = ReadConditions(renaming: request.headers)
        return RenameRequest(
            key,
            to: target.key,
            in: target.bucket,
            sourceCheck: { summary throws(ClusterError) in
                do throws(S3Error) {
                    try authorization.check(summary)
                    try ofSource.checkCopy(of: summary, now: now)
                } catch {
                    throw ClusterError(.sourcePreconditionFailed, cause: error)
                }
            },
            targetCheck: { conditions.refusal(on: $0) }
        )
    }
}

/// The conditions on the object that a rename replaces.
private struct RenameConditions: Sendable {
    private let conditions: ReadConditions
    private let requiresTarget: Bool
    private let now: CalendarTime

    init(_ headers: [HeaderField], now: CalendarTime) {
        self.conditions = ReadConditions(reading: headers)
        self.requiresTarget = headers.first("if-match") != nil
        self.now = now
    }

    /// The first condition in the request, as errors name it.
    static func first(of headers: [HeaderField]) -> String? {
        ["If-Match", "If-None-Match", "If-Unmodified-Since", "If-Modified-Since"].first {
            headers.first($0.lowercased()) != nil
        }
    }

    func refusal(on current: ObjectSummary?) -> WriteRefusal? {
        guard let current else { return self.requiresTarget ? .targetMissing : nil }
        let outcome = self.conditions.evaluate(
            etag: current.etag,
            modified: current.modified.calendarTime,
            now: self.now
        )
        return outcome == .holds ? nil : .preconditionFailed
    }
}
