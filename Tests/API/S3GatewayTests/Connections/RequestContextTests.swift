import ObjectStore
import Runtime
import S3Gateway
import Synchronization
import TestSupport
import Testing

/// The request id in the log lines of one request.
@Suite(.sockets)
struct RequestContextTests {
    @Test("Work for a request has the request id of its response as context")
    func context() async throws {
        let credentials = ContextRecorder()
        try await TestServer.run(credentials: credentials) { server in
            let response = try await server.send("GET", "/src/o")
            let id = try #require(response.header("x-amz-request-id"))
            #expect(credentials.last?.description == id)
        }
    }
}

/// The test users, and the context in which they were last looked up.
private final class ContextRecorder: Credentials {
    private let context = Mutex<RequestContext?>(nil)

    var last: RequestContext? { self.context.withLock { $0 } }

    var root: S3User { TestServer.users.root }

    func credential(for accessKey: String) async throws(ClusterError) -> Credential? {
        self.context.withLock { $0 = RequestContext.current }
        return try await TestServer.users.credential(for: accessKey)
    }

    func users() async -> UserDirectory { await TestServer.users.users() }

    func latestUsers() async throws(ClusterError) -> UserDirectory {
        try await TestServer.users.latestUsers()
    }
}
