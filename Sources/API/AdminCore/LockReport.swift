import AdminAPI
import Coordinator
import MetadataClient
import ObjectStore
import StoreModel

/// The versions that object lock currently protects in one part of a bucket: the response to `GET
/// /v1/buckets/BUCKET/locks`.
///
/// Locks expire as time passes, so no counter can keep these sizes. Each request lists the versions instead.
package struct LockReport: Codable, Sendable {
    package struct Size: Codable, Sendable {
        package var versions: UInt64 = 0
        package var bytes: UInt64 = 0

        package static func += (left: inout Size, right: Size) {
            left.versions &+= right.versions
            left.bytes &+= right.bytes
        }
    }

    /// Versions under a legal hold or a retention in force, each counted once.
    package var locked = Size()
    package var compliance = Size()
    package var governance = Size()
    package var legalHold = Size()
    /// The latest end of a retention in force, in seconds since 1970; null if there is none.
    package var retainedUntil: UInt64?
    /// The parameter `after` of the request for the next part; null at the end of the bucket.
    package var next: String?

    package init() {}

    /// Adds the report of the following part.
    package mutating func append(_ other: LockReport) {
        self.locked += other.locked
        self.compliance += other.compliance
        self.governance += other.governance
        self.legalHold += other.legalHold
        self.retainedUntil = [self.retainedUntil, other.retainedUntil].compactMap { $0 }.max()
        self.next = other.next
    }

    fileprivate mutating func add(_ version: ListedVersion, at now: UInt64) {
        let size = Size(versions: 1, bytes: version.size)
        if version.lock.refusalOfDeletion(by: LockAuthority(now: now)) != nil {
            self.locked += size
        }
        if version.lock.legalHold == true { self.legalHold += size }
        guard let retention = version.lock.retention, now < retention.until else { return }
        if retention.mode == .compliance {
            self.compliance += size
        } else {
            self.governance += size
        }
        self.retainedUntil = max(self.retainedUntil ?? 0, retention.until)
    }
}

extension NodeAccess {
    /// The most pages, of 1,000 versions each, that one request lists.
    private static let lockPagesMax = 20

    package func locks(in bucket: String, after: String?) async throws -> LockReport {
        var request = ListVersionsRequest(bucket: try Self.bucketName(bucket, kind: .unknown))
        request.after = try after.map(ListVersionsRequest.Marker.init(token:))
        var report = LockReport()
        guard try await self.store.bucket(request.bucket.name).settings.hasObjectLock else { return report }
        let now = try await self.store.metadata.confirmedTime().begunSecond
        for _ in 0..<Self.lockPagesMax {
            let page = try await self.store.listVersions(request)
            for case .version(let version) in page.entries { report.add(version, at: now) }
            request.after = page.next
            if page.next == nil { break }
        }
        report.next = request.after?.token
        return report
    }
}

extension ListVersionsRequest.Marker {
    /// The position as a continuation token: the key and the version in hexadecimal, with a dash between them.
    fileprivate var token: String {
        Hexadecimal.text(self.name) + "-" + Hexadecimal.text(Array((self.version?.description ?? "").utf8))
    }

    fileprivate init(token: String) throws(AdminError) {
        let invalid = AdminError(.invalid, "invalid after (expected the next of the last response)")
        let halves = token.split(separator: "-", omittingEmptySubsequences: false).map {
            Hexadecimal.bytes(String($0))
        }
        guard halves.count == 2, let name = halves[0], let text = halves[1], name.count <= Limit.keyBytes else {
            throw invalid
        }
        let version = VersionMarker(String(decoding: text, as: UTF8.self))
        guard version != nil || text.isEmpty else { throw invalid }
        self.init(name, version: version)
    }
}
