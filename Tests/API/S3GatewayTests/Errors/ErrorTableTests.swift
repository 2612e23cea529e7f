import Foundation
import ObjectStore
import S3Protocol
import Testing

@testable import S3Gateway

/// docs/reference/errors.md agrees with the code.
struct ErrorTableTests {
    private func rows() throws -> [[String]] {
        let page = URL(filePath: #filePath).resolvingSymlinksInPath().deletingLastPathComponent()
            .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
            .deletingLastPathComponent().appending(path: "docs/reference/errors.md")
        return try String(contentsOf: page, encoding: .utf8).split(separator: "\n").filter { $0.hasPrefix("| `") }.map {
            line in
            line.split(separator: "|").map {
                String($0).trimmingCharacters(in: CharacterSet(charactersIn: " `"))
            }
        }
    }

    @Test("The page lists exactly the error codes of the gateway, with their status")
    func codes() throws {
        let listed = try self.rows().filter { $0.count == 3 }.map { "\($0[0]) \($0[1])" }
        let known = S3Error.Code.allCases.map { "\($0.rawValue) \($0.status)" }
        #expect(listed.sorted() == known.sorted())
    }

    @Test("The page has one row for each error of the cluster, as in the code")
    func clusterErrors() throws {
        let listed = try self.rows().filter { $0.count == 4 }.map { Array($0[...2]) }
        let known = ClusterError.Code.allCases.map { code in
            let error = S3Error(ClusterError(code, "test"), about: ErrorSubject())
            return [code.rawValue, error.code.rawValue, "\(error.status)"]
        }
        #expect(listed.sorted { $0[0] < $1[0] } == known.sorted { $0[0] < $1[0] })
    }

    @Test("Only errors that a retry can resolve tell the client to retry")
    func retries() {
        for code in ClusterError.Code.allCases {
            let error = S3Error(ClusterError(code, "test"), about: ErrorSubject())
            let isRetryable = [
                .busy, .quorumUnavailable, .notReady, .storageFull, .cancelled, .versionGone, .tooManyVersions,
                .timeUnconfirmed, .olderRelease, .keyUnavailable, .snapshotUnavailable, .forkInProgress, .needsUpstream,
            ].contains(code)
            #expect(error.isOverload == isRetryable, "\(code)")
        }
    }
}
