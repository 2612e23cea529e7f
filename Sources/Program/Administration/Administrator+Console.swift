package import AdminAPI
import Console
import Coordinator
package import ObjectStore
package import StoreModel

extension Administrator: ConsoleCluster {
    package func signOuts() async throws(ClusterError) -> SignOutsRecord {
        try await self.access.store.signOuts()
    }

    package func signOut(_ session: SignOutsRecord.Entry, at now: UInt64) async throws(ClusterError)
    {
        try await self.access.store.signOut(session, at: now)
    }

    package func buckets() async throws(ClusterError) -> [BucketSummary] {
        try await self.access.store.bucketsWithDocuments()
    }

    package func accounts() async -> [AccountList.Account] {
        (try? await self.access.sizes())?.accounts.map(\.report) ?? []
    }
}
