import Content
import Coordinator
import MetadataClient
import ObjectStore
import PeerProtocol
import Register
import Runtime
import SimulatedRuntime
import StorageNode
import StoreModel
import Testing

@testable import ClusterSupport

/// Lists of buckets in which most keys are deleted.
struct DeletedKeysTests {
    /// Why a bucket's rows are listed.
    enum Subject: CaseIterable {
        case objects
        case versions
        case uploads

        /// Whether the list has an entry.
        func isListed(by coordinator: Coordinator, _ delimiter: String?) async throws -> Bool {
            let delimiter = delimiter.map { Array($0.utf8) }
            switch self {
            case .objects:
                let request = ListRequest(bucket: photos, delimiter: delimiter)
                return try await !coordinator.list(request).entries.isEmpty
            case .versions:
                let request = ListVersionsRequest(bucket: photos, delimiter: delimiter)
                return try await !coordinator.listVersions(request).entries.isEmpty
            case .uploads:
                let request = ListUploadsRequest(bucket: photos, delimiter: delimiter)
                return try await !coordinator.listUploads(request).entries.isEmpty
            }
        }
    }

    private static func impatient(_ settings: inout CoordinatorSettings) {
        settings.metadata.emptyPageTimeout = .zero
    }

    private static func names(_ count: Int, in folder: String = "") -> [String] {
        (0..<count).map { "\(folder)\(100 + $0)" }
    }

    @Test("Finding one key after 40 deleted ones takes three rounds, of 3, 24 and 192 rows", arguments: [nil, "/"])
    func rounds(delimiter: String?) throws {
        try TestCluster.run { cluster in
            // As clients check, before and after each job, whether a folder is empty.
            try await cluster[0].set(.versioning(.enabled), of: photos)
            for key in Self.names(40, in: "d/") { try await cluster[0].delete(object(key)) }
            try await cluster[0].put(object("d/last"), content(10))
            await cluster.wait()
            cluster.clearLedgers()
            let request = ListRequest(bucket: photos, delimiter: delimiter.map { Array($0.utf8) }, limit: 1)
            let page = try await cluster[0].list(request)
            await cluster.wait()
            #expect(page.entries.count == 1 && page.next == nil)
            #expect(cluster.nodes[0].ledger.counts == ["read bucket": 2, "scan": 3 * 3])
        }
    }

    @Test("An upload is found among many keys in one round", arguments: [nil, "/"])
    func uploads(delimiter: String?) throws {
        try TestCluster.run { cluster in
            for key in Self.names(40, in: "d/") {
                try await cluster[0].put(object(key), content(10))
            }
            _ = try await cluster[0].createUpload(object("d/last"))
            await cluster.wait()
            cluster.clearLedgers()
            let request = ListUploadsRequest(bucket: photos, delimiter: delimiter.map { Array($0.utf8) }, limit: 1)
            let page = try await cluster[0].listUploads(request)
            await cluster.wait()
            #expect(page.entries.count == 1 && page.next == nil)
            // Registers of uploads and records with uploads, at the same time.
            #expect(cluster.nodes[0].ledger.counts == ["read bucket": 2, "scan": 3])
        }
    }

    /// Has only one node accept a change of a register, as after a failure.
    private static func fail(
        _ change: some RegisterChange,
        of name: ObjectName,
        upload: UploadID? = nil,
        at index: Int,
        in cluster: TestCluster
    ) async throws {
        let (record, generation) = try await cluster.register(name)
        let key = upload.map(record.register(of:)) ?? record
        guard case .row(_, let value?)? = await cluster.ask(index, .read, about: key) else {
            Issue.record("The node has no row.")
            return
        }
        let ballot = cluster.ballot()
        let decision = try change.apply(to: value, ballot: ballot)
        guard case .write(let body, let hasGarbage, _, _, _) = decision else {
            Issue.record("Nothing changes.")
            return
        }
        let changed = RegisterValue(
            changeNumber: value.changeNumber + 1,
            recentOperations: value.recentOperations,
            body: body,
            hasGarbage: hasGarbage
        )
        let accept = RegisterRequest.accept(ballot, changed, generation: generation)
        #expect(await cluster.ask(index, accept, about: key) == .accepted)
    }

    @Test(
        "After a failed deletion on a minority, a key is listed, or deleted for good",
        arguments: Subject.allCases,
        [nil, "/"]
    )
    func failedDeletion(subject: Subject, delimiter: String?) throws {
        try TestCluster.run { cluster in
            let name = object("d/x")
            cluster.isolate(1)
            var upload: UploadName?
            if subject == .uploads {
                upload = try await cluster[0].createUpload(name)
            } else {
                try await cluster[0].put(name, content(10))
            }
            cluster.network.restoreLinks()
            await cluster.wait()
            let now = HybridTime(microseconds: 1)
            if let upload {
                let abort = UploadRegisterChange.abort(at: now)
                try await Self.fail(abort, of: name, upload: upload.id, at: 0, in: cluster)
            } else {
                let deletion = DeleteChange(.null, condition: .none, now: now)
                try await Self.fail(deletion, of: name, at: 0, in: cluster)
            }
            // Of the two that reply, one has the deletion, and the other never had the object.
            cluster.isolate(2)
            let isListed = try await subject.isListed(by: cluster[0], delimiter)
            cluster.network.restoreLinks()
            cluster.isolate(0)
            let failure = await code {
                if let upload {
                    _ = try await cluster[1].upload(upload)
                } else {
                    _ = try await cluster[1].open(name)
                }
            }
            #expect(isListed == (failure == nil), "A list never omits an existing object.")
        }
    }

    @Test("Rows that a node has missed are repaired together, not in a round for each key")
    func behind() throws {
        try TestCluster.run { cluster in
            let keys = Self.names(20, in: "d/")
            for key in keys { try await cluster[0].put(object(key), content(10)) }
            await cluster.wait()
            cluster.isolate(2)
            for key in keys { try await cluster[0].delete(object(key)) }
            cluster.network.restoreLinks()
            cluster.isolate(1)
            cluster.clearLedgers()
            let request = ListRequest(bucket: photos, delimiter: Array("/".utf8))
            #expect(try await cluster[0].list(request).entries.isEmpty)
            await cluster.wait()
            // One of the folder, one of 16 keys in it, and one of the others.
            #expect(cluster.nodes[0].ledger.counts["scan"] == 3 * 3)
        }
    }

    @Test("A page that takes too long ends, even without an entry, and the next one continues", arguments: [nil, "/"])
    func timeout(delimiter: String?) throws {
        try TestCluster.run(settings: Self.impatient) { cluster in
            let keys = Self.names(20, in: "d/")
            for key in keys { try await cluster[0].put(object(key), content(10)) }
            for key in keys where key != "d/112" { try await cluster[0].delete(object(key)) }
            await cluster.wait()
            var request = ListRequest(bucket: photos, delimiter: delimiter.map { Array($0.utf8) }, limit: 1)
            var (entries, empty) = (0, 0)
            for _ in 0..<keys.count {
                let page = try await cluster[0].list(request)
                entries += page.entries.count
                if page.entries.isEmpty { empty += 1 }
                guard let next = page.next else { break }
                request.after = next
            }
            #expect(entries == 1 && empty > 1)
        }
    }
}
