import PeerProtocol
import StoreModel

/// Fair share: the part of its node that a job gets during one step; pure.
///
/// Each user gets the same part and divides it among its jobs, so their number is no advantage.
package struct JobShare: Sendable {
    /// The longest pause; it stays well below ``JobSettings/takeoverDelay``.
    private static let pauseMax = Duration.seconds(2)

    /// The users that have jobs on the node.
    private let parties: Int
    /// The jobs of this job's user on the node.
    package let ownJobs: Int

    /// `all` has the party of each job of the node, this one included.
    init(of party: JobSender.Party, among all: [JobSender.Party]) {
        self.parties = Set(all).count
        self.ownJobs = all.count { $0 == party }
        precondition(self.ownJobs > 0, "The job is one of the node's.")
    }

    /// The number of keys in one batch.
    package var batchKeys: Int { max(1, RequestBatcher.requestsMax / self.ownJobs) }

    /// The number of objects whose content moves at a time, and that of long histories in memory.
    package var longKeys: Int { max(1, 4 / self.ownJobs) }

    /// The pause after work of this duration, with which all jobs together leave three quarters of the time to clients.
    package func pause(after work: Duration) -> Duration {
        min(work * (4 * self.parties * self.ownJobs - 1), Self.pauseMax)
    }
}
