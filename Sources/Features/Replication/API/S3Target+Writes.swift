import ObjectStore
import Replication
import S3Client
import S3Gateway
import S3Protocol
import StoreModel

/// The requests that change a target.
extension S3Target {
    /// Runs a write with conditional headers, so that it succeeds only if the target's key is still as `old` describes
    /// it.
    func replace(_ old: TargetObject, by version: Version, request: ([HeaderField]) async throws -> Void) async throws {
        let condition =
            old.object == nil
            ? [HeaderField("if-none-match", "*")]
            : old.object?.etag.map { [HeaderField("if-match", "\"\($0)\"")] } ?? []
        if self.profile.isTriolet {
            let attributes = RemoteCopyAttributes(of: version, source: old.name.source, replacing: old.mark)
            return try await request(condition + [HeaderField(RemoteCopyHeader.name, Base64.text(attributes.encoded))])
        }
        // A store may take conditions on a PUT and refuse those on a DELETE.
        let trait: StoreTraits.Trait = version.isMarker ? .refusesConditionalDeletes : .refusesConditions
        guard !condition.isEmpty, !self.traits.has(trait) else { return try await request([]) }
        do { return try await request(condition) } catch let error as RemoteError
            where [.condition, .feature].contains(error.refusal)
        {
            // The key is checked by a read instead, because B2 and OpenStack Swift have no conditional writes, and
            // Ceph 16 refuses every If-Match.
            try await self.checkUnchanged(old)
        }
        try await request([])
        self.traits.learn(trait)
    }

    /// Throws `targetChanged` unless the target's key is still as `old` describes it.
    func checkUnchanged(_ old: TargetObject) async throws {
        guard try await self.find(old.name, version: nil).state == old.state else {
            throw RemoteError(.targetChanged, "the object changes at the target")
        }
    }

    /// Calls `write` with the headers of a new object, without those that another store refuses.
    func storing<Value>(_ headers: [HeaderField], by write: ([HeaderField]) async throws -> Value) async throws -> Value
    {
        self.profile.isTriolet ? try await write(headers) : try await self.traits.storing(headers, by: write)
    }

    /// Sends a request with `content` as its body, within the limit of bandwidth.
    @discardableResult
    func write(
        _ request: S3Request,
        to name: RemoteCopyName,
        content: any BodyReader,
        bytes: UInt64
    ) async throws -> S3Response {
        func send(_ reader: any BodyReader) async throws -> S3Response {
            var request = request
            request.body = .content(bytes: bytes) { try await reader.next() }
            return try await self.write(request, to: name)
        }
        guard let throttle = self.throttle else { return try await send(content) }
        return try await throttle.upload(content, bytes: bytes, request: send)
    }

    /// Sends a request that changes the remote copy `name`.
    ///
    /// - Throws: `RemoteError`.
    @discardableResult
    func write(_ request: S3Request, to name: RemoteCopyName) async throws -> S3Response {
        let ticket = name.ticket == 0 ? [] : [HeaderField(RemoteCopyHeader.ticket, "\(name.ticket)")]
        do {
            let response = try await self.client.send(request.with(request.headers + ticket))
            // The status comes before such a result, so only the document shows a success.
            if request.hasLateResult { _ = try response.document() }
            return response
        } catch let failure as S3Failure {
            var error = failure.error
            if failure.status < 300 { error.problem = .sourceUnavailable }
            if ["PreconditionFailed", "ConditionalRequestConflict", "NoSuchKey"].contains(failure.code) {
                error.problem = .targetChanged
            }
            throw error
        } catch { throw RemoteError(after: error) }
    }
}
