import PeerProtocol
import StoreModel

/// The share of a node's capacity that a job gets during one step (fair share); pure.
///
/// Each user gets an equal share, which is divided among that user's jobs. So starting more jobs gives a user no
/// advantage.
package struct JobShare: Sendable {
    /// The longest time for which a job pauses to leave capacity to clients.
    ///
    /// The value is well below ``JobSettings/takeoverDelay``, so that other nodes do not mistake a pausing job for a
    /// stalled one and take it over.
    private static let pauseMax = Duration.seconds(2)

    /// The number of users that have jobs on this node.
    private let parties: Int
    /// The number of jobs that this job's user has on this node.
    package let ownJobs: Int

    /// Computes the share of one job of the user `party`.
    ///
    /// `all` has one element for each job on this node, including this job: the user who started that job.
    init(of party: JobSender.Party, among all: [JobSender.Party]) {
        self.parties = Set(all).count
        self.ownJobs = all.count { $0 == party }
        precondition(self.ownJobs > 0, "The job is one of the node's.")
    }

    /// The number of keys in one batch.
    package var batchKeys: Int { max(1, RequestBatcher.requestsMax / self.ownJobs) }

    /// The limit on the objects whose content the job transfers at the same time.
    ///
    /// The same number separately limits the keys with many versions that the job holds in memory at the same time.
    package var longKeys: Int { max(1, 4 / self.ownJobs) }

    /// The pause after work of the given duration, chosen so that all jobs together leave three quarters of the time to
    /// clients.
    package func pause(after work: Duration) -> Duration {
        min(work * (4 * self.parties * self.ownJobs - 1), Self.pauseMax)
    }
}
