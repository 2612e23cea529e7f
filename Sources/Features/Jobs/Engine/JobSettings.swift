import ObjectStore
import StoreModel

/// Settings of jobs, with defaults for production.
package struct JobSettings: Sendable {
    /// Entries of a listing that are processed between two checkpoints.
    package var pageEntries = Limit.listEntries
    /// Pause between two reads of the jobs on an idle node, and between a runner's heartbeats.
    package var interval = Duration.seconds(1)
    /// How long the record of an active job stands still before another node takes the job over.
    package var takeoverDelay = Duration.seconds(5)
    /// The pause before keys with a transient error are tried again; it doubles each time.
    package var retryPause = Duration.milliseconds(100)

    package init() {}
}
