package import ObjectStore
package import StoreModel

/// Executes the steps of all jobs of one operation, such as copy or import; the node supplies a runner for each
/// operation.
package protocol JobRunner: Sendable {
    /// Executes one step of a job between two checkpoints, and stores the job's record.
    ///
    /// The call may be repeated, and may run on two nodes at once. ``JobWorker`` retries the step after an error.
    func advance(_ job: JobRecord, share: JobShare) async throws(ClusterError)
}

/// Runs the jobs of one ``JobKind``: each step lists a page of keys in this cluster, and processes every key.
package struct KeyJobRunner: JobRunner {
    private let kind: any JobKind.Type
    private let registry: JobRegistry
    private let authority: any JobAuthority

    /// Creates a runner for the jobs of one kind.
    ///
    /// `authority` looks up the permissions of the user who has submitted each job.
    package init(of kind: any JobKind.Type, registry: JobRegistry, authority: any JobAuthority) {
        self.kind = kind
        self.registry = registry
        self.authority = authority
    }

    package func advance(_ job: JobRecord, share: JobShare) async throws(ClusterError) {
        precondition(job.state.isActive, "An ended job has no further step.")
        let step = JobStep(type: self.kind, registry: self.registry, authority: self.authority, share: share)
        try await EventSender(principal: job.sender.accessKey).acting { () throws(ClusterError) in
            try await step.advance(job)
        }
    }
}
