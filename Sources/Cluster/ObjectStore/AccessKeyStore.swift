package import Content
package import StoreModel

/// The access keys that operators create while the cluster runs.
package protocol AccessKeyStore: Sendable {
    /// All access keys, in the order of their ids, as they were at some instant during the call.
    func accessKeys() async throws(ClusterError) -> [AccessKey]
    /// Makes the change, or returns why it was refused; sets the time of a key's creation.
    ///
    /// Linearizable: reads that start after this has returned see the change.
    func change(
        _ change: AccessKeysChange
    ) async throws(ClusterError) -> AccessKeysChange.Outcome
}
