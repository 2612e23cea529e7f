package import AdminAPI
import Coordinator
package import MetadataClient
import ObjectStore
package import StoreModel

/// Sizes and quotas of all buckets and of their owners.
package struct ClusterSizes: Sendable {
    package struct Account: Sendable {
        package let report: AccountList.Account
        package let usage: Usage

        package var used: QuotaLedger.Amount { QuotaLedger.Amount(self.usage) }

        /// The fraction of the quota that is used: the larger of the fractions for bytes and for objects.
        ///
        /// It is nil without a quota.
        package var usedRatio: Double? {
            [(self.used.bytes, self.report.quota.bytes), (self.used.objects, self.report.quota.objects)].compactMap {
                used,
                limit in
                limit.map { $0 == 0 ? 1 : Double(used) / Double($0) }
            }.max()
        }
    }

    /// The usage of each bucket, followed by the usage of each user.
    package var accounts: [Account] = []
    package var total = Usage.zero

    /// The bytes that copies by reference have saved: the objects' total size minus the size of the content that is
    /// stored for them.
    package var savedBytes: Int64 {
        max(0, self.total.bytes &+ self.total.oldBytes &- self.total.ownedBytes)
    }
}

extension NodeAccess {
    package func sizes() async throws -> ClusterSizes {
        let roster = try await self.roster()
        let buckets = try await self.store.metadata.listing().readableBuckets().buckets
        let quotas = try await self.store.metadata.quotas()
        let counted = try await self.store.metadata.usage(of: buckets.map(\.1.id))
        var sums: [QuotaSubject: Usage] = [:]
        var sizes = ClusterSizes(total: counted.buckets.reduce(counted.manifests, +))
        for ((name, record), usage) in zip(buckets, counted.buckets) {
            sums[.bucket(name)] = usage
            sums[.user(record.settings.access.owner), default: .zero] += usage
        }
        let limits = Dictionary(quotas.map { ($0.subject, $0) }) { first, _ in first }
        sizes.accounts = Set(sums.keys).union(limits.keys).sorted().map { subject in
            var quota = QuotaReport(limits[subject] ?? Quota(of: subject))
            quota.user = quota.user.map { roster.user($0).shown }
            let usage = sums[subject] ?? .zero
            return .init(report: .init(quota, UsageReport(usage)), usage: usage)
        }
        return sizes
    }

    /// Returns the sizes of all buckets by name.
    ///
    /// The result is empty if the sizes cannot be read.
    func bucketSizes() async -> [String: UsageReport] {
        var sizes: [String: UsageReport] = [:]
        for report in (try? await self.sizes())?.accounts.map(\.report) ?? [] {
            if let bucket = report.quota.bucket { sizes[bucket] = report.usage }
        }
        return sizes
    }

    /// Sets the quota of a user, or of a bucket, which need not exist yet.
    ///
    /// With `isUserKnown` the request names a user by canonical id, and that id is not looked up.
    package func set(_ quota: QuotaReport, isUserKnown: Bool = false) async throws {
        guard quota.buckets == nil || quota.bucket == nil else {
            throw AdminError(.invalid, "only the quota of a user can limit buckets")
        }
        let subject: QuotaSubject
        switch (quota.bucket, quota.user) {
        case (let name?, nil): subject = .bucket(try Self.bucketName(name, kind: .invalid))
        case (nil, let id?) where isUserKnown && (id.isEmpty || KeyUser.isID(id)):
            subject = .user(id)
        case (nil, let name?): subject = .user(try await self.roster().recordID(ofUser: name))
        default: throw AdminError(.invalid, "expected exactly one of bucket and user")
        }
        let isSet = try await self.store.metadata.set(
            Quota(of: subject, bytes: quota.bytes, objects: quota.objects, buckets: quota.buckets)
        )
        guard isSet else { throw AdminError.tooManyQuotas }
    }
}

extension AdminError {
    package static let tooManyQuotas = AdminError(.conflict, "too many quotas (at most \(Limit.quotas)): remove some")
}

extension UsageReport {
    package init(_ usage: Usage) {
        self.init()
        self.objects = usage.objects
        self.bytes = usage.bytes
        self.oldVersions = usage.oldVersions
        self.oldBytes = usage.oldBytes
        self.uploads = usage.uploads
        self.uploadBytes = usage.uploadBytes
        self.deleteMarkers = usage.markers
    }
}

extension QuotaReport {
    /// Converts a stored quota.
    ///
    /// A user is named by the id that records have for the user.
    package init(_ quota: Quota) {
        self.init(bytes: quota.bytes, objects: quota.objects, buckets: quota.buckets)
        switch quota.subject {
        case .bucket(let name): self.bucket = name.text
        case .user(let id): self.user = id
        }
    }
}
