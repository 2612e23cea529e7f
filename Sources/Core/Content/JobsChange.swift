package import Register
package import StoreModel

/// A change of the list of jobs.
///
/// Source: docs/protocol/jobs.md.
package enum JobsChange: RegisterChange {
    case create(JobRecord)
    /// Makes a node the runner of an active job, if the job still has this revision.
    case claim(JobID, revision: UInt64, by: NodeID)
    /// Stores the record if its job is active, and still has this runner.
    case update(JobRecord)
    /// Asks the runner to end an active job.
    case cancel(JobID)

    package enum Outcome: Hashable, Sendable {
        /// The job after the change.
        case stored(JobRecord)
        /// The job is unknown, or the condition of the change is false.
        case refused
        /// The user has ``Limit/userJobs`` active jobs.
        case userLimit
        /// The cluster has as many active jobs as the user may reach.
        case clusterLimit
        /// A rollback, a fork or an import writes to the bucket already.
        case conflict
    }

    /// Size of the ended jobs from which some are forgotten, in bytes: nodes read the list often.
    static let bytesMax = 256 << 10

    package func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Outcome> {
        var jobs = try JobsRecord(body: value?.body).jobs
        let index = jobs.firstIndex { $0.id == self.id }
        var job: JobRecord
        switch (self, index.map { jobs[$0] }) {
        case (.create(let new), nil):
            if new.definition.snapshot != nil, jobs.restoring(new.targetBucket) != nil {
                return .keep(.conflict)
            }
            if new.run != nil, jobs.importing(new.targetBucket)?.state.isActive == true {
                return .keep(.conflict)
            }
            if let refusal = Self.refusal(of: new.sender.party, jobs: jobs) {
                return .keep(refusal)
            }
            job = new
            Self.forgetEnded(&jobs)
        case (.claim(_, let revision, let node), let old?) where old.state.isActive && old.revision == revision:
            job = old
            job.runner = node
            job.revision = old.revision &+ 1
        case (.update(let new), let old?) where old.state.isActive && old.runner == new.runner:
            job = new
            job.isCancelling = old.isCancelling
            job.revision = old.revision &+ 1
        case (.cancel, let old?):
            guard old.state.isActive, !old.isCancelling else { return .keep(.stored(old)) }
            job = old
            job.isCancelling = true
        default: return .keep(.refused)
        }
        if let index { jobs[index] = job } else { jobs.append(job) }
        assert(jobs.count { $0.state.isActive } <= Limit.activeJobs, "Active jobs are bounded.")
        return .write(body: JobsRecord(jobs).encoded, hasGarbage: false, .stored(job))
    }

    private var id: JobID {
        switch self {
        case .create(let job), .update(let job): job.id
        case .claim(let id, _, _), .cancel(let id): id
        }
    }

    private static func refusal(of party: JobSender.Party, jobs: [JobRecord]) -> Outcome? {
        let active = jobs.filter(\.state.isActive)
        let reserved: Int
        switch party {
        case .administrator: reserved = 0
        case .root: reserved = Limit.administratorJobs
        case .user:
            guard active.count(where: { $0.sender.party == party }) < Limit.userJobs else { return .userLimit }
            reserved = Limit.userJobs
        }
        return active.count < Limit.activeJobs - reserved ? nil : .clusterLimit
    }

    /// Makes room for one more job.
    ///
    /// The user with the most ended jobs loses the one that has ended first, so that no user pushes the reports of the
    /// others out. The last run of an import goes last if it has failed, since the status of the cluster and its alerts
    /// follow from that.
    private static func forgetEnded(_ jobs: inout [JobRecord]) {
        var bytes = jobs.reduce(0) { $0 + ($1.state.isActive ? 0 : $1.encoded.count) }
        while jobs.count >= Limit.jobs || bytes > Self.bytesMax {
            let ended = jobs.indices.filter { !jobs[$0].state.isActive }.sorted {
                jobs[$0].updated < jobs[$1].updated
            }
            let counts = Dictionary(ended.map { (jobs[$0].sender.user, 1) }, uniquingKeysWith: +)
            let most = counts.values.max()
            let candidates = ended.filter { counts[jobs[$0].sender.user] == most }
            let harmless = candidates.first { index in
                let job = jobs[index]
                let hasFailed = job.state == .failed || job.progress.failed.keys > 0
                return !hasFailed || job.run?.phase == .closing || jobs.importing(job.targetBucket)?.id != job.id
            }
            guard let index = harmless ?? candidates.first else { return }
            bytes -= jobs.remove(at: index).encoded.count
        }
    }
}
