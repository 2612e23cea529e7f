import Coordinator
import NIOCore
import ObjectStore
import SimulatedRuntime
import StoreModel
import Synchronization

/// The two ways to append: by an offset, and by a part copy of the whole object.
extension AppendClient {
    private typealias Answer = Result<ObjectSummary, ClusterError>?

    /// Reads a key, and appends one record at the end that it has seen.
    func append(to name: ObjectName, byParts: Bool) async {
        guard let view = await self.read(name) else { return }
        let number = self.history.begin("append to \(name)")
        let bytes = self.simulator.draw { random in
            let isLong = random.chance(permille: view.size == 0 ? 700 : 60)
            return random.pick(isLong ? [Limit.inlineBytes + 1, 40_000, 140_000] : [8, 100, 100, 100, 3_000])
        }
        self.state.withLock { $0.records[number] = (view.size, bytes) }
        let body = self.oracle.body(of: number, bytes: bytes)
        let start = self.simulator.nanoseconds
        let answer =
            if byParts, let old = view.summary {
                await self.append(body, to: name, after: old)
            } else {
                await self.append(body, to: name, at: view.size, number: number)
            }
        let condition: KeyOperation.Condition = view.last == 0 ? .absent : .body(of: view.last)
        switch answer {
        case .success(let summary)?:
            if summary.size != view.size + UInt64(bytes) {
                self.history.report(Violation(.wrongBytes, "#\(number) has given \(name) the size \(summary.size)"))
            }
            self.record(.write(number, if: condition), of: number, at: name, since: start)
            self.history.end(number, \.succeeded)
        case .failure(let error)? where [.invalidWriteOffset, .preconditionFailed].contains(error.code):
            self.record(.refused(condition), of: number, at: name, since: start)
            self.history.end(number, \.refused)
        case .failure(let error)? where Client.provesNoWrite(error):
            // The nodes of some runs differ in whether they encrypt.
            let isRefusal = [.notAppendable, .keyChanged, .sourcePreconditionFailed].contains(error.code)
            self.history.end(number, isRefusal ? \.refused : \.failed)
        case .failure?, nil:
            self.record(.write(number, if: condition), of: number, at: name, since: start, isKnown: false)
            self.history.end(number, \.unknown)
        }
    }

    /// Appends by an offset; with a token it sends the request twice, and then other bytes with the same token.
    private func append(_ body: ByteBuffer, to name: ObjectName, at offset: UInt64, number: Int) async -> Answer {
        var request = AppendRequest(
            name: name,
            offset: offset,
            bytes: UInt64(body.readableBytes),
            attributes: ObjectAttributes(metadata: ObjectMetadata())
        )
        // A key remembers all requests that have a token.
        let hasToken =
            self.simulator.draw { $0.chance(permille: 300) }
            && self.state.withLock { state in
                state.tokens += 1
                return state.tokens <= Limit.recentRequests
            }
        guard hasToken, Self.logs.contains(name) else { return await self.send(request, body: body) }
        request.token = ClientToken("\(number)", accessKey: "appends", isFirstTry: false)
        let first = await self.send(request, body: body)
        let second = await self.send(request, body: body)
        guard case .success(let stored)? = first else {
            if case .success? = second { return second }
            return Client.isUnknown(first) ? first : second
        }
        switch second {
        case .success(let again)? where again.effect != stored.effect:
            self.history.report(Violation(.notIdempotent, "#\(number) has two answers: \(stored), \(again)"))
        case .failure(let error)? where error.code == .invalidWriteOffset:
            self.history.report(Violation(.notIdempotent, "#\(number) is refused after it has succeeded"))
        default: break
        }
        if case .success? = await self.send(request, body: ByteBuffer(repeating: 0xFF, count: body.readableBytes)) {
            self.history.report(Violation(.notLinearizable, "other bytes are acknowledged as a retry of #\(number)"))
        }
        return first
    }

    private func send(_ request: AppendRequest, body: ByteBuffer) async -> Answer {
        let what = "append \(request.bytes) B to \(request.name) at \(request.offset)"
        return await self.cluster.execute(what) { coordinator throws(ClusterError) in
            try await coordinator.append(request, body: PiecewiseBody(body, self.simulator, pauseMicroseconds: 5_000))
        }
    }

    /// Appends as s3fs does, but on condition of the old ETag.
    private func append(_ body: ByteBuffer, to name: ObjectName, after old: ObjectSummary) async -> Answer {
        guard let first = PartNumber(1), let second = PartNumber(2) else { preconditionFailure("They are valid.") }
        let result = await self.cluster.execute("append parts to \(name)") { coordinator throws(ClusterError) in
            let created = try await coordinator.createUpload(
                CreateUploadRequest(name: name, metadata: ObjectMetadata())
            )
            let upload = UploadName(name, created.id)
            let copied = try await coordinator.copyPart(
                CopyPartRequest(source: name, upload: upload, number: first, range: nil) {
                    source throws(ClusterError) in
                    if source.etag != old.etag { throw ClusterError(.sourcePreconditionFailed) }
                }
            )
            let added = try await coordinator.putPart(
                PutPartRequest(upload: upload, number: second),
                body: PiecewiseBody(body, self.simulator, pauseMicroseconds: 0)
            )
            let parts = [PartClaim(first, etag: copied.part.etag), PartClaim(second, etag: added.etag)]
            return try await coordinator.completeUpload(
                CompleteUploadRequest(upload: upload, parts: parts, condition: .matches(etag: old.etag))
            )
        }
        return result.map { result in
            result.flatMap { outcome in
                guard case .completed(let summary) = outcome else { return .failure(ClusterError(.dataUnavailable)) }
                return .success(summary)
            }
        }
    }
}
