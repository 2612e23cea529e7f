import Coordinator
import ObjectStore
import SimulatedRuntime
import StoreModel

extension Client {
    /// Renames an object to the other key of its pair.
    func rename(_ source: Int, at member: Member) async {
        guard let target = self.workload.partner(of: source) else {
            await self.get(source, at: member)
            return
        }
        let condition = self.condition(target)
        let what = "rename k\(source) to k\(target) (\(condition))"
        let number = self.history.begin("\(what) at \(member.name)")
        let call = Call(number, what, member, self.simulator.nanoseconds)
        let writeCondition = self.condition(condition)
        var request = RenameRequest(
            self.cluster.name(source).key,
            to: self.cluster.name(target).key,
            in: self.cluster.bucket,
            targetCheck: {
                writeCondition.refusal(onETag: $0?.etag, size: $0?.size, modified: $0?.modified)
            }
        )
        request.token = self.token(for: source, at: member)
        let result = await self.execute(call, request.token, effect: \ObjectSummary.effect) {
            [request] coordinator, token throws(ClusterError) in
            var request = request
            request.token = token
            return try await coordinator.rename(request)
        }
        switch result {
        // The answer of a retry has no metadata.
        case .success(let summary)? where request.token != nil && Self.tag(of: summary) == nil:
            self.record(call, source, .rename(nil, if: condition), \.succeeded)
        case .success(let summary)?:
            guard let tag = Self.tag(of: summary) else {
                self.history.report(Violation(.wrongBytes, "#\(number) renamed an unknown object"))
                return self.history.end(number, \.failed)
            }
            self.check(summary, tag: tag, call)
            self.recordBucketFound(call)
            self.record(call, source, .rename(tag, if: condition), \.succeeded)
        case .failure(let error)? where error.code == .sourceNotFound:
            self.record(call, source, .read(0), \.refused)
        case .failure(let error)? where error.code == .preconditionFailed:
            self.record(call, target, .refused(condition), \.refused)
        case .failure(let error)? where error.code == .objectNotFound:
            self.record(call, target, .missing, \.refused)
        case .failure(let error)? where error.code == .bucketNotFound:
            self.recordBucketMissing(call)
            self.add(call, target, .read(0))
            self.record(call, source, .read(0), \.refused)
        case .failure(let error)? where Self.provesNoWrite(error):
            self.history.end(number, \.failed)
        case .failure?, nil: self.record(call, source, .rename(nil, if: condition), nil)
        }
    }
}
