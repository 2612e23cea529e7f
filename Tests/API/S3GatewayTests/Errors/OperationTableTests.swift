import NIOHTTP1
import StoreModel
import Testing

@testable import S3Gateway

struct OperationTableTests {
    @Test("No two operations have the same route")
    func routes() {
        let routes = OperationTable().all.map(\.route).map {
            "\($0.resource) \($0.method) \($0.subresource ?? "") \($0.variant)"
        }
        #expect(Set(routes).count == routes.count)
    }

    @Test("Each kind of document has one type, but lock, encryption, schedule and code have none")
    func documents() {
        #expect(
            (BucketDocumentType.all.map(\.kind) + [
                .objectLock, .encryption, .snapshotSchedule, .code, .upstream, .notification, .replication, .resync,
                .acceptedSource, .pointTarget, .rounds, .website, .publication, .origins,
            ]).map(\.rawValue).sorted() == BucketDocument.Kind.allCases.map(\.rawValue).sorted()
        )
    }
}
