package import AdminAPI
import AdminCore
import Console
import Coordinator
import MetadataClient
package import ObjectStore
package import StoreModel

extension Administrator: ConsoleCluster {
    package func signOuts() async throws(ClusterError) -> SignOutsRecord {
        try await self.access.store.signOuts()
    }

    package func signOut(_ session: SignOutsRecord.Entry, at now: UInt64) async throws(ClusterError) {
        try await self.access.store.signOut(session, at: now)
    }

    package func buckets<Row>(as row: (BucketSummary) async -> Row?) async throws(ClusterError) -> [Row] {
        let (rows, skipped) = try await self.access.store.metadata.listing().mapBuckets {
            await row(BucketSummary($0, $1))
        }
        if let skipped { throw skipped }
        return rows
    }

    package func accounts() async -> [AccountList.Account] {
        (try? await self.access.sizes())?.accounts.map(\.report) ?? []
    }
}
