import ObjectStore
import StoreModel

/// Settings of jobs, with defaults for production.
package struct JobSettings: Sendable {
    /// The number of listed entries (keys or versions) that a job processes between two checkpoints.
    package var pageEntries = Limit.listEntries
    /// The pause between two reads of the jobs on an idle node, and between two heartbeats of a runner.
    package var interval = Duration.seconds(1)
    /// If the record of an active job has not changed for this long, another node takes the job over.
    package var takeoverDelay = Duration.seconds(5)
    /// The first pause before keys with a transient error are tried again; the pause doubles with each retry.
    package var retryPause = Duration.milliseconds(100)

    package init() {}
}
