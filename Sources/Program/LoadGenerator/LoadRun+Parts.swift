import Synchronization

/// A multipart upload whose parts are copies of one object.
struct MultipartCopy: Sendable {
    let source: ObjectSet
    /// A path.
    let target: String
    let parts: Int
}

/// Workloads of multipart uploads with copied parts.
extension LoadRun {
    /// Default number of parts.
    private static let partsDefault = 16

    func copyParts(_ workload: BenchWorkload, _ run: Int) async throws -> Outcome {
        var measured = LoadResult(self.settings.label, workload, run)
        let source = try await self.objects(of: workload.size)
        let parts = workload.count ?? Self.partsDefault
        let target = "\(self.bucket)/parts-\(workload.size)-\(parts)-\(run)"
        let multipartCopy = MultipartCopy(source: source, target: target, parts: parts)
        let stored = workload.size * UInt64(parts)
        let result = try await self.sampled(&measured, moved: 0, stored: stored) {
            await self.compose(multipartCopy, clients: workload.clients)
        }
        var content = source.content(0)
        content.repeats = parts
        var whole = ObjectSet(bucket: self.bucket, prefix: "", size: stored, count: 1)
        whole.only = (path: target, content: content)
        var outcome = (measured, result.errors)
        await self.check(whole, &outcome)
        try await self.drop(whole)
        return outcome
    }

    /// Creates an upload, copies its parts with `clients` in parallel, and completes it.
    ///
    /// - Returns: the whole upload as one operation.
    func compose(_ multipartCopy: MultipartCopy, clients: Int) async -> PhaseResult {
        let target = multipartCopy.target
        let path = multipartCopy.source.path(0)
        let bytes = multipartCopy.source.size
        let upload = Mutex("")
        let etags = Mutex([String](repeating: "", count: multipartCopy.parts))
        func limit(_ clients: Int, _ operations: Int) -> PhaseLimit {
            PhaseLimit(clients: clients, operations: operations, time: .seconds(3_600))
        }
        let began = ContinuousClock.now
        var result = await self.phase.run(limit(1, 1)) { client, _ throws(LoadError) in
            let id = try client.startUpload(target)
            upload.withLock { $0 = id }
        }
        let id = upload.withLock { $0 }
        if result.errorCount == 0 {
            result = await self.phase.run(limit(clients, multipartCopy.parts)) { client, number throws(LoadError) in
                let etag = try client.copyPart(number + 1, of: id, to: target, source: (path: path, bytes: bytes))
                etags.withLock { $0[number] = etag }
            }
        }
        if result.errorCount == 0 {
            let found = etags.withLock { $0 }
            result = await self.phase.run(limit(1, 1)) { client, _ throws(LoadError) in
                try client.completeUpload(target, id, etags: found)
            }
        }
        let time = ContinuousClock.now - began
        if result.errorCount > 0, !id.isEmpty {
            // An open upload prevents the deletion of the bucket, which reports a failure here.
            _ = await self.phase.run(limit(1, 1)) { client, _ throws(LoadError) in
                try client.abortUpload(target, id)
            }
        }
        var whole = PhaseResult()
        whole.begun = 1
        whole.errors = result.errors
        whole.errorCount = result.errorCount
        whole.seconds = time / .seconds(1)
        if result.errorCount == 0 { whole.record(time) }
        return whole
    }
}
