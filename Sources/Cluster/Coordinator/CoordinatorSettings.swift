package import ChunkClient
package import Maintenance
package import Manifests
package import Membership
package import MetadataClient
import StoreModel

#if INJECTED_BUGS
package import Runtime
#endif

/// Settings of a coordinator and its parts, with defaults for production.
package struct CoordinatorSettings: Sendable {
    package var metadata = MetadataSettings()
    package var chunks = ChunkSettings()
    package var manifests = ManifestSettings()
    package var maintenance = MaintenanceSettings()
    package var membership = MembershipSettings()
    /// Hedge delay of requests for chunks: how long one may take before another node gets it too.
    ///
    /// Longer than a sync on a busy disk, and short enough for clients not to notice a node that has stalled.
    package var hedgeDelay: Duration = .milliseconds(300)
    /// How long a node that was slower than its hedged request gets no new chunks, unless it is needed, and is the last
    /// to be read from.
    package var suspicion: Duration = .seconds(2)
    /// Smallest part of an upload except the last, in bytes.
    package var partBytesMin = Limit.partBytesMin
    /// Longest independent part copy that is stored as one chunk, in bytes; at most ``Limit/chunkBytes``.
    ///
    /// The replicas that compose such a chunk return its MD5, for the ETag.
    package var shortPartBytes = UInt64(Limit.chunkBytes)
    #if INJECTED_BUGS
    /// Injected in all parts at once.
    package var injectedBugs: Set<InjectedBug> = [] {
        didSet {
            self.metadata.injectedBugs = self.injectedBugs
            self.chunks.injectedBugs = self.injectedBugs
            self.manifests.injectedBugs = self.injectedBugs
            self.maintenance.injectedBugs = self.injectedBugs
            self.membership.injectedBugs = self.injectedBugs
        }
    }
    #endif

    package init() {}
}

#if INJECTED_BUGS
extension CoordinatorSettings: InjectsBugs {}
#endif
