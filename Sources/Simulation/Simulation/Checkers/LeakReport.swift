import SimulatedRuntime

/// Objects and tasks of a finished run that are still in memory: there should be none.
struct LeakReport {
    private struct Part {
        let name: String
        weak var object: AnyObject?
    }

    private let parts: [Part]
    private let tasks: Int

    /// - Parameters:
    ///   - cluster: The cluster of the run; not retained.
    ///   - tasks: The number of tasks that have not ended.
    init(of cluster: Cluster, tasks: Int) {
        let common: [(name: String, object: AnyObject)] = [
            ("simulator", cluster.simulator), ("network", cluster.network), ("cluster", cluster),
        ]
        let all = common + cluster.all.flatMap(\.parts)
        self.parts = all.map { Part(name: $0.name, object: $0.object) }
        self.tasks = tasks
    }

    /// What is in memory now.
    var names: [String] {
        let left = self.parts.filter { $0.object != nil }.map(\.name)
        return left + (self.tasks == 0 ? [] : ["\(self.tasks) tasks"])
    }
}
