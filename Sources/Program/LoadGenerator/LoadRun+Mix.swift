import Synchronization

/// Workloads that mix operations by weight.
extension LoadRun {
    /// - Returns: one result for all operations, and one with the latencies of each.
    func mix(_ workload: BenchWorkload, _ run: Int) async throws -> [Outcome] {
        var measured = LoadResult(self.settings.label, workload, run)
        let objects = try await self.objects(of: workload.size)
        let checksums = objects.checksums(self.phase.pool)
        let prefix = "\(self.bucket)/mix-\(workload.size)-\(workload.clients)-\(run)"
        let total = workload.shares.reduce(0) { $0 + $1.weight }
        let apart = Mutex<[BenchWorkload.Operation: PhaseResult]>([:])
        let result = try await self.sampled(&measured, moved: workload.size, stored: 0) {
            await self.phase.run(self.limit(workload)) { client, number throws(LoadError) in
                var draw = Int.random(in: 0..<total, using: &client.generator)
                let share = workload.shares.first { share in
                    draw -= share.weight
                    return draw < 0
                }
                guard let operation = share?.operation else { return }
                let chosen = Int.random(in: 0..<objects.count, using: &client.generator)
                let path = objects.path(chosen)
                let target = "\(prefix)/\(number)"
                let began = ContinuousClock.now
                switch operation {
                case .put: try client.put(target, Content(key: target, size: objects.size))
                case .head: try client.head(path, bytes: objects.size)
                case .copy: try client.copy(path, to: target, isIndependent: false)
                default: try client.get(path, bytes: objects.size, checksum: checksums[chosen])
                }
                let time = ContinuousClock.now - began
                apart.withLock { $0[operation, default: PhaseResult()].record(time) }
            }
        }
        let found = apart.withLock { $0 }
        let parts = workload.shares.map(\.operation).map { operation in
            var part = LoadResult(self.settings.label, workload, run)
            part.operation = "mix/\(operation.rawValue)"
            var one = found[operation] ?? PhaseResult()
            one.seconds = result.seconds
            part.fill(one, bytes: operation == .put || operation == .get ? workload.size : 0)
            return part
        }
        return [(measured, result.errors)] + parts.map { ($0, []) }
    }
}
