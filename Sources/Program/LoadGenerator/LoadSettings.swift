/// Settings of a load generator run.
package struct LoadSettings: Sendable {
    /// The bytes of ``content`` that are used (8 MiB).
    package static let contentBytesMax = 8 << 20

    package var label = "triolet"
    /// Clients are spread over them; never empty.
    package var origins: [LoadOrigin]
    package var identity: LoadIdentity
    /// The server processes whose CPU, memory and writes are measured.
    package var processes: [Int32] = []
    /// Created at the start and deleted with its objects at the end.
    package var bucket = "bench"
    package var keepsBucket = false
    /// Runs of each workload.
    package var runs = 1
    /// Limits of a run; a workload with its own number of operations may take ten times as long.
    package var time: Duration = .seconds(5)
    package var operations = 100_000
    package var seed: UInt64 = 42
    /// The bytes that objects are cut from, never empty; nil for random ones.
    package var content: [UInt8]?

    package init(origins: [LoadOrigin], identity: LoadIdentity) {
        precondition(!origins.isEmpty, "The load generator needs a server.")
        self.origins = origins
        self.identity = identity
    }
}
