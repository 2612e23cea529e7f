import Coordinator
import Jobs
import NIOCore
import Node
import ObjectStore
import SimulatedRuntime
import StoreModel
import Synchronization

/// Judges the rounds of jobs by the rules of docs/protocol/jobs.md.
extension JobClient {
    /// Waits for all jobs, judges their keys, and empties the buckets for the search for leaks.
    ///
    /// - Precondition: the faults have ended.
    func check() async {
        guard let jobs = await self.endedJobs() else { return }
        for round in self.rounds.withLock({ $0 }) {
            guard let job = jobs.first(where: { $0.id == round.id }) else {
                self.history.report(Violation(.wrongJob, "job \(round.id) is forgotten"))
                continue
            }
            for key in round.keys {
                guard let source = await self.versions(of: key.source), let target = await self.versions(of: key.target)
                else { continue }
                guard let fault = self.fault(of: key, job: job, source: source, target: target) else { continue }
                self.history.report(
                    Violation(.wrongJob, "\(job.definition.operation) \(key.source) (\(key.interference)): \(fault)")
                )
            }
        }
        await self.empty(Self.buckets)
    }

    /// What is wrong with a key; its versions are oldest first, with nil for a delete marker.
    private func fault(of key: Key, job: JobRecord, source: [Content?], target: [Content?]) -> String? {
        let definition = job.definition
        let original = key.originals.last
        let atSource = source.last ?? nil
        let atTarget = definition.target == nil ? nil : target.last ?? nil
        switch key.interference {
        case .overwritesSource, .tagsSource:
            let valid = key.isAcknowledged ? [key.written] : [key.written, original]
            if definition.operation == .delete, !key.isAcknowledged { return nil }
            return valid.contains(atSource) || definition.operation == .move && valid.contains(atTarget)
                ? nil : "the write to the source is lost"
        case .overwritesCopy:
            return !key.isAcknowledged || atTarget == key.written ? nil : "the client's write to the target is replaced"
        case .deletesCopy:
            // A key remembers the job's copy as long as its tombstone exists.
            return !key.isAcknowledged || atTarget == nil || self.scenario.erasesEarly
                ? nil : "the deleted target is back"
        case .none: break
        }

        if definition.operation != .delete {
            if definition.existing == .keep, key.oldTarget != nil {
                return atSource == original && atTarget == key.oldTarget
                    ? nil : "a kept target or its source has changed"
            }
            let kept = definition.operation == .copy ? source : source + target
            guard key.originals.allSatisfy(kept.contains) else { return "a version is lost" }
        }
        let problem = job.progress.report.first { $0.key == key.source.key }?.problem
        guard job.state == .done else {
            return job.failure == .storageFull ? nil : "the job is \(job.state)"
        }
        if let problem {
            let isExplained =
                problem == .unavailable || problem == .dataUnavailable && self.scenario.faults.damagesReplicas
            return isExplained ? nil : "it has failed with \(problem)"
        }
        if definition.operation != .copy, definition.includesVersions ? !source.isEmpty : atSource != nil {
            return "the source is left"
        }
        guard definition.operation != .delete else { return nil }
        let old = definition.target?.bucket == Self.buckets[0] ? nil : key.oldTarget
        return target == (old.map { [$0] } ?? []) + key.originals ? nil : "the target is no exact copy"
    }

    /// - Returns: nil if jobs are still active after two minutes.
    private func endedJobs() async -> [JobRecord]? {
        for _ in 0..<120 {
            let result = await self.cluster.execute("list jobs") { coordinator throws(ClusterError) in
                try await self.cluster.features(of: coordinator).jobs.jobs()
            }
            // The end of an import rightly waits for a node that is lost for good (rule UP-7).
            let lacksNode = self.cluster.all.contains(where: \.isRetired)
            if let jobs = try? result?.get(),
                jobs.allSatisfy({ !$0.state.isActive || lacksNode && $0.run?.phase == .closing })
            {
                return jobs
            }
            await self.simulator.sleep(nanoseconds: 1_000_000_000)
        }
        self.history.report(Violation(.noProgress, "jobs do not end"))
        return nil
    }

    /// Reads all versions of a key; the ETag of each is computed from its bytes.
    func versions(of name: ObjectName) async -> [Content?]? {
        for _ in 0..<10 {
            let result = await self.cluster.execute("read the versions of \(name)") {
                coordinator throws(ClusterError) in
                var contents: [Content?] = []
                let listed = try await coordinator.listVersions(
                    ListVersionsRequest(bucket: name.bucket, prefix: name.key.bytes)
                )
                for case .version(let version) in listed.entries.reversed() {
                    guard !version.isMarker else {
                        contents.append(nil)
                        continue
                    }
                    let object = try await coordinator.open(name, version: version.name)
                    let reader = object.read(0..<version.size)
                    var bytes = ByteBuffer()
                    while let piece = try await reader.next() { bytes.writeImmutableBuffer(piece) }
                    contents.append(Content(etag: BodyOracle.etag(of: bytes), tags: object.summary.tags))
                }
                return contents
            }
            if let contents = try? result?.get() { return contents }
        }
        if !self.scenario.faults.damagesReplicas {
            self.history.report(Violation(.contentAtRisk, "\(name) cannot be read"))
        }
        return nil
    }

    /// Deletes all versions, so that all content of the jobs must be freed.
    func empty(_ buckets: [BucketName]) async {
        for name in self.unsettled.withLock({ $0 }) { _ = await self.put(name) }
        for bucket in buckets {
            for _ in 0..<5 {
                let result = await self.cluster.execute("empty \(bucket)") { coordinator throws(ClusterError) in
                    let listed = try await coordinator.listVersions(ListVersionsRequest(bucket: bucket))
                    let deletions = listed.entries.compactMap { entry -> DeleteRequest? in
                        guard case .version(let version) = entry else { return nil }
                        return DeleteRequest(name: ObjectName(bucket, version.key), version: version.name)
                    }
                    _ = await coordinator.delete(deletions)
                    return deletions.isEmpty
                }
                if (try? result?.get()) == true { break }
            }
        }
    }
}
