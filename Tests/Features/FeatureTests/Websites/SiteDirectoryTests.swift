import Coordinator
import MetadataClient
import ObjectStore
import Runtime
import SimulatedRuntime
import StoreModel
import Synchronization
import Testing

@testable import ClusterSupport
@testable import Websites

struct SiteDirectoryTests {
    private final class Count: Sendable {
        let value = Atomic(0)
    }

    @Test("A host names a bucket before the longest configured domain, and never a snapshot")
    func hosts() throws {
        try TestCluster.runWithSite { cluster in
            try await cluster.snapshot("old")
            let directory = cluster.directory(0)
            for host in ["photos.localhost", "PHOTOS.sites.localhost."] {
                #expect(try await directory.bucket(of: domain(host)).name == photos)
            }
            for host in ["photos", "localhost", "photoslocalhost", "photos.example", "photos--old.localhost"] {
                #expect(await code { _ = try await directory.bucket(of: domain(host)) } == .bucketNotFound)
            }
        }
    }

    @Test("A domain holds on all nodes when the change returns; a later bucket of the same name does not inherit it")
    func domains() throws {
        try TestCluster.runWithSite { cluster in
            let (admin, other) = (cluster.directory(0), cluster.directory(1))
            let blog = try #require(BucketName("blog"))
            try await cluster[0].createBucket(blog)
            // The second one would otherwise stand for the bucket "photos".
            let hosts = ["www.example", "photos.localhost"].map(domain)
            #expect(try await other.bucket(of: hosts[1]).name == photos)
            try await admin.give(hosts.map { ($0, blog) })
            for host in hosts { #expect(try await other.bucket(of: host).name == blog) }
            await #expect(throws: SiteDirectory.Refusal.self) { try await admin.give([(hosts[0], photos)]) }

            try await cluster[0].deleteBucket(blog)
            try await cluster[0].createBucket(blog)
            for host in hosts { #expect(await code { _ = try await other.bucket(of: host) } == .bucketNotFound) }
            try await admin.give([(hosts[0], photos)])
            #expect(try await other.bucket(of: hosts[0]).name == photos)
            try await admin.remove(hosts[0])
            #expect(await code { _ = try await other.bucket(of: hosts[0]) } == .bucketNotFound)
        }
    }

    @Test("Callers share only a read that begins after their call, so 50 at once cost two reads")
    func coalescing() throws {
        try TestCluster.run { cluster in
            let begun = Count()
            let reads = CoalescedReads<Int, Int>(background: cluster[0].metadata.environment.background) { _ in
                let number = begun.value.add(1, ordering: .relaxed).newValue
                await cluster.wait(.milliseconds(10))
                return number
            }
            await withDiscardingTaskGroup { group in
                for _ in 0..<50 {
                    group.addTask {
                        let before = begun.value.load(ordering: .relaxed)
                        let number = try? await reads.value(for: 0)
                        #expect(number == before + 1)
                    }
                }
            }
            let count = begun.value.load(ordering: .relaxed)
            #expect(count == 2)
        }
    }
}
