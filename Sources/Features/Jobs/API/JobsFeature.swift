package import AdminCore
package import ArgumentParser
import Coordinator
package import Jobs
package import S3Gateway

/// The S3 operations that start, show and cancel jobs; jobs have no admin endpoint.
///
/// Source: docs/reference/jobs.md.
package struct JobsFeature: FeatureAPI {
    /// The command `triolet job`; through `Copies` it also shows the single copies that the store has in progress.
    package static func command<Copies: SingleCopyOptions>(showing _: Copies.Type) -> any ParsableCommand.Type {
        JobCommand<Copies>.self
    }

    let jobs: JobRegistry
    let access: NodeAccess

    package init(jobs: JobRegistry, access: NodeAccess) {
        self.jobs = jobs
        self.access = access
    }

    var store: Coordinator { self.access.store }

    package var operations: [S3Operation] {
        JobOperations(store: self.store, jobs: self.jobs, credentials: self.access.keyDirectory).operations
    }
}
