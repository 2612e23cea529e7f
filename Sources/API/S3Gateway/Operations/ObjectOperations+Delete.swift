import AccessPolicy
import HTTPServer
import NIOHTTP1
import ObjectStore
import Runtime
import S3Protocol
import StoreModel

extension ObjectOperations {
    func deleteObject(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        let version = try request.version()
        let condition = try DeleteCondition(request.headers)
        var subject = request.subject
        subject.condition = condition.header
        var deletion = DeleteRequest(
            name: request.object,
            version: version,
            condition: WriteCondition(condition),
            owner: request.sender.recordID
        )
        deletion.token = request.invocationID
        if let replica = try request.replica(isDeletion: true) {
            deletion.replica = replica
            deletion.condition = replica.condition
        }
        deletion.bypassesGovernance = request.bypassesGovernance(at: request.object.key) { () throws(S3Error) in
            try request.policyContext(setting: ObjectLock())
        }
        let deleted = try await self.withS3Errors(subject) { () throws(ClusterError) in
            try await self.store.delete(deletion)
        }
        var headers = ResponseHeaders()
        headers.addVersion(deleted.version)
        if deleted.isMarker { headers.add(name: "x-amz-delete-marker", value: "true") }
        return .empty(.noContent, headers: headers)
    }

    /// Deletes up to 1,000 keys, with one result for each.
    func deleteObjects(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        try self.checkIntegrity(request)
        let list = try DeleteList(parsing: try await request.wholeBody(bytesMax: DeleteList.bodyBytes))
        _ = try await self.bucket(request)
        let results = try await self.delete(list.entries, request: request)
        let document = XMLWriter.document("DeleteResult") { writer in
            for (entry, result) in zip(list.entries, results) {
                switch result {
                case .failure(let failure):
                    writer.element("Error") { writer in

                        writer.element("Key", Self.shortened(entry.key))
                        writer.element("VersionId", ifPresent: entry.version.map(Self.shortened))
                        writer.element("Code", failure.code.rawValue)
                        writer.element("Message", failure.message)
                    }
                case .success(let deleted) where !list.isQuiet:
                    writer.element("Deleted") { writer in
                        writer.element("Key", entry.key)
                        writer.element("VersionId", ifPresent: entry.version)
                        if deleted.isMarker {
                            writer.element("DeleteMarker", "true")
                            writer.element("DeleteMarkerVersionId", ifPresent: deleted.version?.description)
                        }
                    }
                case .success: break
                }
            }
        }
        return .xml(document)
    }

    /// Cuts an invalid name, which can be as long as the body, and six times that when escaped.
    private static func shortened(_ name: String) -> String {
        String(decoding: name.utf8.prefix(2 * Limit.keyBytes), as: UTF8.self)
    }

    /// Deletes the authorized entries together; returns the results of all entries in order.
    private func delete(
        _ entries: [DeleteList.Entry],
        request: GatewayRequest
    ) async throws(S3Error) -> [Result<DeleteResult, S3Error>] {
        let (refusals, deletions) = try await self.authorize(entries, request: request)
        request.onRenewal { renewed, hasNewRules throws(S3Error) in
            guard hasNewRules else { return }
            let allowed = deletions.map { entries[$0.place] }
            let again = try await self.authorize(allowed, request: renewed).deletions
            guard again.count == deletions.count,
                zip(deletions, again).allSatisfy({
                    !$0.deletion.bypassesGovernance || $1.deletion.bypassesGovernance
                })
            else { throw RequestPermissions.outdated }
        }
        var results = refusals
        let deleted = await self.store.delete(deletions.map(\.deletion))
        for ((place, _), result) in zip(deletions, deleted) {
            let subject = ErrorSubject(bucket: request.bucket.text, key: entries[place].key)
            results[place] = result.mapError { S3Error($0, about: subject) }
        }
        return results
    }

    /// Returns a failure for each entry, and the deletions whose results are to replace theirs.
    private func authorize(
        _ entries: [DeleteList.Entry],
        request: GatewayRequest
    ) async throws(S3Error) -> (
        results: [Result<DeleteResult, S3Error>], deletions: [(place: Int, deletion: DeleteRequest)]
    ) {
        var results: [Result<DeleteResult, S3Error>] = []
        var deletions: [(place: Int, deletion: DeleteRequest)] = []
        let context = try request.access == nil ? PolicyContext() : request.policyContext(version: nil)
        var pausedAt = 0
        for (place, entry) in entries.enumerated() {
            if let steps = request.access?.stepsSpent, steps - pausedAt > PolicyBudget.decisionSteps {
                // The event loop serves others meanwhile, and notices a closed connection.
                pausedAt = steps
                await request.record.time.sleep(for: .milliseconds(1))
                if request.permissions.isAbandoned { throw RequestPermissions.abandoned }
            }
            do throws(S3Error) {
                deletions.append((place, try await self.deletion(entry, request: request, context: context)))
                results.append(.failure(S3Error(.internalError)))
            } catch {
                results.append(.failure(error))
            }
        }
        return (results, deletions)
    }

    /// Authorizes an entry, and translates it for the store.
    private func deletion(
        _ entry: DeleteList.Entry,
        request: GatewayRequest,
        context: PolicyContext
    ) async throws(S3Error) -> DeleteRequest {
        let version = entry.version.flatMap { VersionName($0) }
        guard version != nil || entry.version == nil else { throw S3Error(.noSuchVersion) }
        let name = ObjectName(request.authorizedBucket, try RequestResource.key(Array(entry.key.utf8)))
        try self.accessControl.checkDeletion(
            of: name.key,
            version: entry.version,
            ifMatch: entry.etag,
            request: request,
            context: context
        )
        if entry.condition.comparesObject {
            try await self.accessControl.checkReading(of: name, version: version, request: request, context: context)
        }
        var deletion = DeleteRequest(
            name: name,
            version: version,
            condition: WriteCondition(entry.condition),
            owner: request.sender.recordID
        )
        deletion.bypassesGovernance = request.bypassesGovernance(at: name.key) { context }
        return deletion
    }

    /// The list must have a checksum, or its hash must be signed.
    private func checkIntegrity(_ request: GatewayRequest) throws(S3Error) {
        let checks = try BodyChecks(request.headers)
        if case .user(let verified, _) = request.sender, case .sha256 = verified.payload {
            return
        }
        guard checks.contentMD5 != nil || checks.checksum != nil || checks.trailer != nil else {
            throw S3Error(.invalidRequest, "Missing required header for this request: Content-MD5 OR x-amz-checksum-*")
        }
    }
}

extension WriteCondition {
    init(_ condition: TargetCondition) {
        switch condition {
        case .none: self = .none
        case .absent: self = .absent
        case .matches(let etag): self = .matches(etag: etag)
        }
    }
}
