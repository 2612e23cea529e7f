/// Workloads on whole objects.
extension LoadRun {
    func put(_ workload: BenchWorkload, _ run: Int) async throws -> Outcome {
        var measured = LoadResult(self.settings.label, workload, run)
        if let earlier = self.objectSets[workload.size] { try await self.drop(earlier) }
        var objects = ObjectSet(
            bucket: self.bucket,
            prefix: "put-\(workload.size)-\(workload.clients)-\(run)",
            size: workload.size,
            count: 0
        )
        let empty = objects
        let result = try await self.sampled(&measured, moved: workload.size, stored: workload.size) {
            await self.phase.run(self.limit(workload)) { client, number throws(LoadError) in
                try client.put(empty.path(number), empty.content(number))
            }
        }
        objects.count = result.begun
        self.objectSets[workload.size] = objects
        var outcome = (measured, result.errors)
        await self.check(objects, &outcome)
        return outcome
    }

    func overwrite(_ workload: BenchWorkload, _ run: Int) async throws -> Outcome {
        var measured = LoadResult(self.settings.label, workload, run)
        let size = workload.size
        let object = ObjectSet(bucket: self.bucket, prefix: "overwrite", size: size, count: 1)
        // Not from the seed: an earlier run with equal ids would make these requests retries.
        let prefix = UInt64.random(in: .min ... .max)
        let result = try await self.sampled(&measured, moved: size, stored: size) {
            await self.phase.run(self.limit(workload)) { client, number throws(LoadError) in
                try client.put(object.path(0), object.content(0), id: "\(prefix)-\(number)")
            }
        }
        var outcome = (measured, result.errors)
        await self.check(object, &outcome)
        return outcome
    }

    /// GET or HEAD of random objects.
    func read(_ workload: BenchWorkload, _ run: Int) async throws -> Outcome {
        var measured = LoadResult(self.settings.label, workload, run)
        let objects = try await self.objects(of: workload.size)
        let isHead = workload.operation == .head
        let checksums = isHead ? [] : objects.checksums(self.phase.pool)
        let result = try await self.sampled(&measured, moved: isHead ? 0 : workload.size, stored: 0) {
            await self.phase.run(self.limit(workload)) { client, _ throws(LoadError) in
                let number = Int.random(in: 0..<objects.count, using: &client.generator)
                let path = objects.path(number)
                if isHead {
                    try client.head(path, bytes: objects.size)
                } else {
                    try client.get(path, bytes: objects.size, checksum: checksums[number])
                }
            }
        }
        return (measured, result.errors)
    }

    /// Copies all objects of the size in turn, each to a new key.
    func copy(_ workload: BenchWorkload, _ run: Int) async throws -> Outcome {
        var measured = LoadResult(self.settings.label, workload, run)
        let sources = try await self.objects(of: workload.size)
        let isIndependent = workload.operation == .independentCopy
        let name = workload.operation.rawValue
        let prefix = "\(self.bucket)/\(name)-\(workload.size)-\(workload.clients)-\(run)"
        let result = try await self.sampled(&measured, moved: 0, stored: workload.size) {
            await self.phase.run(self.limit(workload)) { client, number throws(LoadError) in
                let source = sources.path(number % sources.count)
                let target = "\(prefix)/\(number)"
                try client.copy(source, to: target, isIndependent: isIndependent)
            }
        }
        var outcome = (measured, result.errors)
        await self.checkCopies(result.begun, of: sources, prefix, &outcome)
        if workload.size > Self.keptBytesMax {
            try await self.prepare(result.begun, clients: 8) { client, number throws(LoadError) in
                try client.delete("\(prefix)/\(number)")
            }
        }
        return outcome
    }

    private func checkCopies(_ count: Int, of sources: ObjectSet, _ prefix: String, _ outcome: inout Outcome) async {
        // Of large copies only the last is verified: reading takes as long as the measurement.
        let isLarge = sources.size > 256 << 20
        let chosen: Set = isLarge ? [count - 1] : [0, count / 2, count - 1]
        for number in chosen.sorted() where number >= 0 {
            var copy = ObjectSet(bucket: self.bucket, prefix: prefix, size: sources.size, count: 1)
            copy.only = (path: "\(prefix)/\(number)", content: sources.content(number % sources.count))
            await self.check(copy, &outcome)
        }
    }

    /// Deletes the objects of the size.
    func delete(_ workload: BenchWorkload, _ run: Int) async throws -> Outcome {
        var measured = LoadResult(self.settings.label, workload, run)
        let objects = try await self.objects(of: workload.size)
        let limit = self.limit(workload)
        let bounded = PhaseLimit(
            clients: limit.clients,
            operations: min(limit.operations, objects.count),
            time: limit.time
        )
        let result = try await self.sampled(&measured, moved: 0, stored: 0) {
            await self.phase.run(bounded) { client, number throws(LoadError) in
                try client.delete(objects.path(number))
            }
        }
        self.objectSets[workload.size] = nil
        return (measured, result.errors)
    }
}
