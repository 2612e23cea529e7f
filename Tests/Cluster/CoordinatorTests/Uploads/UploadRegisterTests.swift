import Content
import Maintenance
import MetadataClient
import NIOCore
import ObjectStore
import Register
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import Synchronization
import TestSupport
import Testing

@testable import ClusterSupport
@testable import Coordinator

/// Uploads with registers of their own, beside those in records.
struct UploadRegisterTests {
    private static func list(_ coordinator: Coordinator, _ delimiter: String?, limit: Int) async throws -> [String] {
        var request = ListUploadsRequest(bucket: photos, delimiter: delimiter.map { Array($0.utf8) }, limit: limit)
        var names: [String] = []
        repeat {
            let page = try await coordinator.listUploads(request)
            for entry in page.entries {
                switch entry {
                case .upload(let key, let upload): names.append("\(key) \(upload.id)")
                case .commonPrefix(let prefix):
                    names.append(String(decoding: prefix, as: UTF8.self))
                }
            }
            request.after = page.next
        } while request.after != nil && names.count < 1_000
        return names
    }

    @Test("Uploads are listed once each, in order", .slow, arguments: [nil, "/", "p"], [1, 2, 3, 1_000])
    func listing(delimiter: String?, limit: Int) throws {
        try TestCluster.run { cluster in
            var uploads: [UploadName] = []
            for (node, keys) in [["a", "a", "a\0", "ab", "d/", "d/1", "e/1", "z"], ["a", "a", "b", "d/2", "f/1"]]
                .enumerated()
            {
                for key in keys {
                    uploads.append(try await cluster[node].createUpload(object(key)))
                }
            }
            var expected: [String] = []
            for upload in uploads.sorted(by: { ($0.object.key, $0.id) < ($1.object.key, $1.id) }) {
                let key = upload.object.key.description
                let name = delimiter == "/" && key.contains("/") ? String(key.prefix(2)) : "\(key) \(upload.id)"
                if name != expected.last { expected.append(name) }
            }
            #expect(try await Self.list(cluster[2], delimiter, limit: limit) == expected)
            for upload in uploads {
                #expect(await code { try await cluster[2].deleteBucket(photos) } == .bucketNotEmpty)
                try await cluster[2].abortUpload(upload)
            }
            try await cluster[2].deleteBucket(photos)
        }
    }

    @Test("A key has more than 100 open uploads, listed in order of initiation")
    func many() throws {
        try TestCluster.run { cluster in
            var expected: [String] = []
            for node in 0..<150 {
                expected.append("a \(try await cluster[node].createUpload(object("a")).id)")
            }
            #expect(try await Self.list(cluster[0], nil, limit: 40) == expected)
        }
    }

    @Test("Concurrent completions of one upload all return the same version", arguments: UInt64(1)...10)
    func concurrent(seed: UInt64) throws {
        try TestCluster.run(seed: seed) { cluster in
            try await cluster[0].set(.versioning(.enabled), of: photos)
            let upload = try await cluster[0].createUpload(object("a"))
            let part = try await cluster[0].put(1, of: upload, content(100))
            async let first = cluster[0].complete(upload, [part])
            async let second = cluster[1].complete(upload, [part])
            let names = try await [cluster[2].complete(upload, [part]), first, second].map(\.name)
            #expect(try await cluster[0].allVersions() == Array(Set(names)))
            #expect(Set(names).count == 1)
        }
    }
}
