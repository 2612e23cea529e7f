import Coordinator
import NIOCore
import ObjectStore
import Runtime
import SimulatedRuntime
import StoreModel

extension Client {
    /// Whether the client evaluates the condition of a put by a read, which is an injected bug.
    private var checksConditionsEarly: Bool {
        #if INJECTED_BUGS
        if self.cluster.settings.injects(.nonAtomicCondition) { return true }
        #endif
        return false
    }

    /// Writes the idle keys until `end`, in virtual nanoseconds.
    func writeIdleKeys(until end: UInt64) async {
        let keys = self.workload.keys..<self.workload.allKeys
        while self.simulator.nanoseconds < end, !keys.isEmpty {
            let ready = self.cluster.members.filter { $0.coordinator != nil }
            if !ready.isEmpty {
                let (member, key, bytes) = self.draw {
                    ($0.pick(ready), $0.pick(Array(keys)), $0.number(in: 17_000...200_000))
                }
                await self.put(key, at: member, bytes: bytes)
            }
            let pause = self.draw { $0.number(in: 100_000...800_000) }
            await self.simulator.sleep(nanoseconds: UInt64(pause) * 1_000)
        }
    }

    func put(_ key: Int, at member: Member, bytes: Int? = nil) async {
        let condition = self.condition(key)
        let number = self.history.begin("put k\(key) at \(member.name)")
        let size =
            bytes
            ?? self.draw { random in
                self.large.take(&random) ? self.workload.largeSize(&random) : self.workload.size(&random)
            }
        let storageClass = self.storageClass()
        let body = self.oracle.body(of: number, bytes: size)
        let etag = BodyOracle.etag(of: body)
        self.history.setBody(.init(put: number, bytes: size, etag: etag), of: number)
        let hasLength = self.draw { $0.chance(permille: 700) }
        let name = self.cluster.name(key)
        let isNonAtomic = self.checksConditionsEarly
        let writeCondition = self.condition(condition)
        var request = PutRequest(
            name: name,
            metadata: Self.metadata(tag: number),
            storageClass: storageClass,
            condition: isNonAtomic ? .none : writeCondition,
            announcedBytes: hasLength ? UInt64(size) : nil
        )
        request.token = self.token(for: key, at: member)
        let start = self.simulator.nanoseconds
        let call = Call(number, "put k\(key) (\(size) B, \(condition))", member, start)
        let result = await self.execute(call, request.token, effect: \ObjectSummary.effect) {
            [request] coordinator, token throws(ClusterError) in
            var request = request
            request.token = token
            if isNonAtomic { try await self.evaluate(writeCondition, on: name, coordinator) }
            return try await coordinator.put(request, body: self.inPieces(body))
        }
        if case .success(let summary)? = result { self.check(summary, tag: number, call) }
        self.recordWrite(number, key, condition, call, result.map { $0.map { _ in () } })
    }

    func delete(_ key: Int, at member: Member) async {
        let drawn = self.condition(key)
        // S3 has no condition "delete if absent".
        let condition = drawn == .absent ? .none : drawn
        let number = self.history.begin("delete k\(key) at \(member.name)")
        let call = Call(number, "delete k\(key) (\(condition))", member, self.simulator.nanoseconds)
        var request = DeleteRequest(name: self.cluster.name(key), condition: self.condition(condition))
        request.token = self.token(for: key, at: member)
        // Without a condition the deletion of an absent object succeeds, and is not recorded.
        let effect = { (deleted: DeleteResult) in
            deleted.version?.description ?? (condition == .none ? nil : "deleted")
        }
        let result = await self.execute(call, request.token, effect: effect) {
            [request] coordinator, token throws(ClusterError) in
            var request = request
            request.token = token
            return try await coordinator.delete(request)
        }
        let action = condition == .none ? KeyOperation.Action.delete : .deleteIf(condition)
        switch result {
        case .success?:
            self.recordBucketFound(call)
            self.record(call, key, action, \.succeeded)
        case .failure(let error)? where error.code == .preconditionFailed:
            self.record(call, key, .refused(condition), \.refused)
        case .failure(let error)? where error.code == .objectNotFound:
            self.record(call, key, .missing, \.refused)
        case .failure(let error)? where error.code == .bucketNotFound:
            self.recordBucketMissing(call)
            self.record(call, key, .read(0), \.refused)
        case .failure(let error)? where Self.provesNoWrite(error):
            self.history.end(number, \.failed)
        case .failure?, nil: self.record(call, key, action, nil)
        }
    }

    /// A body in pieces, with this client's pauses.
    func inPieces(_ body: ByteBuffer) -> PiecewiseBody {
        PiecewiseBody(
            body,
            self.simulator,
            pauseMicroseconds: self.workload.bodyPauseMicroseconds,
            after: self.workload.bodyBytesBeforePauses
        )
    }

    /// Injected bug: evaluates a condition before the change instead of atomically with it.
    private func evaluate(
        _ condition: WriteCondition,
        on name: ObjectName,
        _ coordinator: Coordinator
    ) async throws(ClusterError) {
        var etag: String?
        do throws(ClusterError) {
            etag = try await coordinator.open(name).summary.etag
        } catch { guard error.code == .objectNotFound else { throw error } }
        switch condition {
        // Only deletions and jobs expect more.
        case .none, .expects, .unchanged, .changed, .newest, .replica: break
        case .absent: if etag != nil { throw ClusterError(.preconditionFailed, "put \(name)") }
        case .matches(let wanted):
            guard let etag else { throw ClusterError(.objectNotFound, "put \(name)") }
            if etag != wanted { throw ClusterError(.preconditionFailed, "put \(name)") }
        }
    }

    func copy(_ source: Int, to target: Int, at member: Member) async {
        let condition = self.condition(target)
        let number = self.history.begin("copy k\(source) to k\(target) at \(member.name)")
        let start = self.simulator.nanoseconds
        let history = self.history
        let simulator = self.simulator
        let wanted = self.sourceCondition(source)
        let isMismatch = Flag()
        let mode = self.draw {
            $0.pick([CopyRequest.Mode.automatic, .automatic, .reference, .independent])
        }
        let token = self.token(for: target, at: member)
        var request = CopyRequest(
            source: self.cluster.name(source),
            target: self.cluster.name(target),
            mode: mode,
            storageClass: self.storageClass(),
            metadata: Self.metadata(tag: number),
            condition: self.condition(condition),
            sourceCheck: { summary throws(ClusterError) in
                // Each check reads the source; the copy has the content that the last one saw.
                guard let tag = Self.tag(of: summary), let body = history.body(of: tag, etag: summary.etag) else {
                    history.report(Violation(.wrongBytes, "#\(number) copies an unknown object: \(summary)"))
                    return
                }
                // All tries copy the same content, as with a condition on the source.
                if token != nil, let first = history.body(of: number), first != body {
                    isMismatch.raise()
                    throw ClusterError(.preconditionFailed, "copy the body of #\(first.put)")
                }
                history.setBody(body, of: number)
                let read = KeyOperation(number: number, .read(tag), invoked: start, responded: simulator.nanoseconds)
                history.add(read, key: source)
                guard let wanted, wanted.put != body.put, wanted.etag != body.etag else { return }
                isMismatch.raise()
                throw ClusterError(.preconditionFailed, "copy the body of #\(wanted.put)")
            }
        )
        request.token = token
        let only = wanted.map { ", only the body of #\($0.put)" } ?? ""
        let what = "copy k\(source) to k\(target) (\(mode), \(condition)\(only))"
        let call = Call(number, what, member, start)
        let timeout = self.copyTimeout()
        let result = await self.execute(call, token, effect: \CopyResult.summary.effect) {
            [request] coordinator, token throws(ClusterError) in
            var request = request
            request.token = token
            return try await Self.run(within: timeout, simulator) { [request] () throws(ClusterError) in
                try await coordinator.copy(request)
            }
        }
        switch result {
        case .failure(let error)? where error.code == .preconditionFailed && isMismatch.isRaised:
            self.history.end(number, \.refused)
        case .failure(let error)? where error.code == .sourceNotFound:
            self.record(call, source, .read(0), \.refused)
        case .failure(let error)? where error.code == .sourceBucketNotFound:
            self.record(call, source, .read(0), \.refused)
        default:
            if case .success(let copied)? = result {
                self.history.countCopy()
                // The answer of a retry has no metadata if the version is gone.
                if token == nil || Self.tag(of: copied.summary) != nil {
                    self.check(copied.summary, tag: number, call)
                }
            }
            self.recordWrite(number, target, condition, call, result.map { $0.map { _ in () } })
        }
    }
}
