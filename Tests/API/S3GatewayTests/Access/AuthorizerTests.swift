import S3Protocol
import Testing

@testable import S3Gateway

struct AuthorizerTests {
    private static let root = S3User(id: "root", displayName: "root", isRoot: true)
    private static let alice = S3User(id: "alice", displayName: "alice")
    private static let bob = S3User(id: "bob", displayName: "bob")

    /// The names of the identities that are allowed an operation.
    private func allowed(_ operation: S3Operation, on resource: Authorizer.Resource) -> [String] {
        [Self.root, Self.alice, Self.bob, nil].filter {
            (try? Authorizer.authorize($0, .init(operation), on: resource)) != nil
        }.map { $0?.id ?? "anonymous" }
    }

    @Test("Only the root user is authorized in a bucket that has not been read")
    func unread() {
        #expect(self.allowed(.getObject, on: .bucket(nil)) == ["root"])
    }

    @Test("The service allows only the operations that need no bucket's consent")
    func service() {
        #expect(self.allowed(.preflight, on: .service) == ["root", "alice", "bob", "anonymous"])
        #expect(self.allowed(.createBucket, on: .service) == ["root", "alice", "bob"])
        #expect(self.allowed(.putObject, on: .service) == ["root"])
    }

    @Test("Jobs and snapshots are for their owner and the root user")
    func property() {
        // Like the operations on jobs and snapshots, this operation needs no consent of a bucket.
        let operation = S3Operation.createBucket
        #expect(self.allowed(operation, on: .property(of: "alice")) == ["root", "alice"])
        #expect(self.allowed(operation, on: .property(of: "")) == ["root"])
        #expect(self.allowed(operation, on: .property(of: Principal.anonymousID)) == ["root"])
    }
}
