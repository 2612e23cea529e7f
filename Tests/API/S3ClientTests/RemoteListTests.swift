import NIOCore
import ObjectStore
import S3Protocol
import StoreModel
import Synchronization
import Testing

@testable import EnvironmentSupport
@testable import S3Client

/// A run gets all keys of a store whose lists have the fault of findings/minio-start-after.sh.
struct RemoteListTests {
    /// Has the tokens of MinIO, and returns nothing for a marker inside a folder below the prefix.
    private struct FaultyStore: S3Transport {
        static let keys = ["a-b/1", "a/", "a/1", "a/2", "a/3", "a/b/1", "a/b/2", "a/b0", "a/c", "a0", "a00", "z/1"]

        func exchange(_ request: S3Request, demandingProgress: Bool) -> S3Stream {
            let query = request.target
            let token = query["continuation-token"].flatMap { Base64.bytes($0) }.map {
                String(decoding: $0, as: UTF8.self)
            }
            let marker = (token ?? query["start-after"] ?? query["key-marker"] ?? "").prefix {
                $0 != "["
            }
            let prefix = query["prefix"] ?? ""
            let rest = Self.keys.filter {
                $0.hasPrefix(prefix) && $0 > marker && !marker.dropFirst(prefix.count).contains("/")
            }
            let page = rest.prefix(Int(query["max-keys"] ?? "") ?? 0)
            let next = (page.last ?? "") + "[minio_cache:v2,return:]"
            let hasVersions = query["versions"] != nil
            let document = XMLWriter.document(hasVersions ? "ListVersionsResult" : "ListBucketResult") { writer in
                writer.element("IsTruncated", "\(rest.count > page.count)")
                writer.element("NextKeyMarker", next)
                writer.element("NextContinuationToken", Base64.text(Array(next.utf8)))
                for key in page {
                    writer.element(hasVersions ? "Version" : "Contents") { writer in
                        writer.element("Key", key)
                        writer.element("VersionId", "null")
                        writer.element("Size", "0")
                        writer.element("LastModified", "2026-01-01T00:00:00Z")
                    }
                }
            }
            let body = Mutex<ByteBuffer?>(ByteBuffer(bytes: document))
            return S3Stream(status: 200, headers: []) { body.withLock { $0.take() } }
        }
    }

    @Test("Each key comes once, wherever the pages end", arguments: 1...7, [false, true])
    func pages(limit: Int, includesVersions: Bool) async throws {
        let remote = RemoteRecord(url: "http://old", region: "r", accessKey: "a", secret: SecretText("password"))
        var client = try S3Connector(time: TestTime(seconds: 0), userAgent: "test").client(of: remote)
        client.transport = FaultyStore()
        let store = RemoteBucket("b", client: client)
        var query = RemoteQuery(includesVersions: includesVersions)
        query.limit = limit
        var page = try await store.list(query, from: nil)
        var keys = page.keys
        while let cursor = page.next {
            page = try await store.list(query, from: cursor)
            keys += page.keys
        }
        #expect(keys.map(\.key.description) == FaultyStore.keys)
    }
}
