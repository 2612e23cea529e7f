import Content
package import Coordinator
import MetadataClient
package import ObjectStore
import Runtime
package import StoreModel
import Synchronization

/// Virtual hosting: finds the bucket that a host name stands for, and gives domains to buckets.
///
/// Each request gets the bucket as a quorum has it during the request, so a publication or a new policy holds on all
/// nodes at once. Only the table of domains is cached. Source: docs/protocol/websites.md.
package final class SiteDirectory: Sendable {
    /// Why a domain was not given to a bucket.
    package enum Refusal: Error, Hashable, Sendable {
        /// Another bucket, which still exists, has the domain.
        case taken(SiteDomain)
        /// The cluster has ``SiteDomain/countMax`` domains, or its record is full.
        case tooMany
    }

    private struct Domains: Sendable {
        let table: [DomainName: SiteDomain]
        /// When the read of the table began.
        let read: MonotonicInstant
    }

    /// The age up to which a node uses its table of domains.
    private static let domainsAgeMax = Duration.seconds(1)

    private let store: Coordinator
    /// The configured domains, each with a leading dot; the longest first.
    private let suffixes: [String]
    private let buckets: CoalescedReads<BucketName, BucketSummary>
    /// It has one key.
    private let domainReads: CoalescedReads<Bool, Domains>
    private let cachedDomains = Mutex<Domains?>(nil)

    /// The host `BUCKET.DOMAIN` stands for a bucket, for each of `domains`.
    package init(store: Coordinator, domains: [DomainName]) {
        let environment = store.metadata.environment
        self.store = store
        self.suffixes = domains.map { ".\($0)" }.sorted { $0.utf8.count > $1.utf8.count }
        self.buckets = CoalescedReads(background: environment.background) { name throws(ClusterError) in
            try await store.bucket(name)
        }
        self.domainReads = CoalescedReads(background: environment.background) { _ throws(ClusterError) in
            let began = environment.time.now
            let domains = try await Self.storedDomains(in: store.metadata)
            return Domains(table: Dictionary(uniqueKeysWithValues: domains.map { ($0.name, $0) }), read: began)
        }
    }

    private var time: any TimeSource { self.store.metadata.environment.time }

    // MARK: - Requests

    /// Reads the bucket that a host stands for; a domain that was given to a bucket precedes the form `BUCKET.DOMAIN`.
    ///
    /// - Throws: `bucketNotFound`, also if the bucket that was given the domain is deleted.
    package func bucket(of host: DomainName) async throws(ClusterError) -> BucketSummary {
        if let domain = try await self.domainTable()[host] {
            let bucket = try await self.buckets.value(for: domain.bucket)
            guard bucket.id == domain.bucketID else { throw ClusterError(.bucketNotFound) }
            return bucket
        }
        let bytes = host.text.utf8
        guard let suffix = self.suffixes.first(where: { bytes.suffix($0.utf8.count).elementsEqual($0.utf8) }),
            let name = BucketName(String(decoding: bytes.dropLast(suffix.utf8.count), as: UTF8.self))
        else { throw ClusterError(.bucketNotFound) }
        return try await self.buckets.value(for: name)
    }

    private func domainTable() async throws(ClusterError) -> [DomainName: SiteDomain] {
        if let cached = self.cachedDomains.withLock({ $0 }),
            self.time.now.elapsed(since: cached.read) < Self.domainsAgeMax
        {
            return cached.table
        }
        let domains = try await self.domainReads.value(for: true)
        self.cachedDomains.withLock { $0 = domains }
        return domains.table
    }

    // MARK: - Domains

    /// All domains that were given to buckets, sorted by name; some may be of buckets that are deleted.
    package func domains() async throws(ClusterError) -> [SiteDomain] {
        try await Self.storedDomains(in: self.store.metadata)
    }

    private static func storedDomains(in metadata: MetadataClient) async throws(ClusterError) -> [SiteDomain] {
        try await metadata.hasOlderMember() ? [] : metadata.storedServers().domains
    }

    /// Gives domains to buckets, all or none; every node serves them when the call returns.
    ///
    /// - Throws: ``Refusal``, or a `ClusterError`.
    package func give(_ requests: [(domain: DomainName, bucket: BucketName)]) async throws {
        try await self.store.operations.buckets.checkFormat(.third)
        let present = try await self.domains()
        var given: [SiteDomain] = []
        var orphans: [SiteDomain] = []
        for (domain, name) in requests {
            let new = SiteDomain(domain, bucket: name, bucketID: try await self.store.bucket(name).id)
            given.append(new)
            // The id of a deleted bucket never returns, so such an entry can be replaced at any later time.
            if let old = present.first(where: { $0.name == domain }), old != new,
                try await self.store.operations.buckets.existingBucket(old.bucket)?.id != old.bucketID
            {
                orphans.append(old)
            }
        }
        try await self.change { [given, orphans] domains in
            domains.removeAll(where: orphans.contains)
            for new in given where !domains.contains(new) {
                if let other = domains.first(where: { $0.name == new.name }) { throw Refusal.taken(other) }
                domains.append(new)
            }
            guard domains.count <= SiteDomain.countMax else { throw Refusal.tooMany }
        }
    }

    /// Takes a domain from the bucket that has it; no node serves it when the call returns.
    package func remove(_ domain: DomainName) async throws {
        try await self.change { $0.removeAll { $0.name == domain } }
    }

    /// Edits the domains, and waits until the tables that nodes have read before have expired.
    private func change(_ edit: @escaping @Sendable (inout [SiteDomain]) throws -> Void) async throws {
        do {
            try await self.store.changeServers { record in
                try edit(&record.domains)
                record.domains.sort { $0.name < $1.name }
            }
        } catch is ServersChange.TooLarge { throw Refusal.tooMany }
        await self.time.sleep(for: Self.domainsAgeMax)
    }
}
