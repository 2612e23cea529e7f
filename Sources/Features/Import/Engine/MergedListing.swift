import Coordinator
import MetadataClient
import ObjectStore
import PeerProtocol
import Runtime
import StoreModel

/// Builds one page of a list during a live import, from this cluster's keys and the source's keys that were not changed
/// here.
///
/// Each round merges one page of each store, up to the earlier of the two pages' ends. One scan reports both the
/// objects and the deletions here, so each listed key has a state that was true during the request. A common prefix
/// below which clients have deleted keys is searched for a remaining key.
///
/// Source: docs/protocol/imports.md, rule UP-6.
struct MergedListing {
    /// A key with its version, or a common prefix.
    typealias Entry = (name: [UInt8], version: Version?)

    /// The number of merge rounds after which a page is returned even if it is not full, provided that it has an entry.
    ///
    /// The search for a remaining key below a common prefix, in `mayHaveKey`, stops after this many rounds even without
    /// an entry.
    private static let roundsMax = 32
    /// The time after which a page of the list is returned as truncated, even if it has no entry yet.
    ///
    /// The time also limits `mayHaveKey`, the search for a remaining key below a common prefix; that prefix is then
    /// listed.
    private static let timeMax = Duration.seconds(10)

    /// What one round of merging has found out about a key or a common prefix.
    private enum Finding {
        case object(Version)
        case folder
        /// A common prefix of the source whose keys may all have been deleted here.
        case doubtfulFolder
        case deleted
    }

    private let bucket: BucketRecord
    private let lister: ObjectLister
    private let source: any RemoteStore
    private let link: UpstreamLink
    private var rounds = 0

    init(of bucket: BucketRecord, named name: BucketName, lister: ObjectLister, readThrough: ReadThrough)
        async throws(ClusterError)
    {
        self.bucket = bucket
        self.lister = lister
        (self.source, self.link) = try await readThrough.connect(bucket, named: name)
    }

    private var metadata: MetadataClient { self.lister.metadata }

    /// Builds the page.
    ///
    /// - Returns: the entries, and the name after which the next page begins; nil at the end.
    /// - Throws: `needsUpstream` if the source fails. A partial list is never returned, since sync tools delete what a
    ///   list lacks.
    mutating func page(
        _ request: ListRequest,
        isSearch: Bool = false
    ) async throws(ClusterError) -> (entries: [Entry], next: [UInt8]?) {
        precondition(request.limit > 0, "An empty page needs no source.")
        let time = self.metadata.environment.time
        let end = (round: self.rounds + Self.roundsMax, time: time.now.advanced(by: Self.timeMax))
        var entries: [Entry] = []
        var isLate: Bool {
            self.rounds >= end.round && (isSearch || !entries.isEmpty) || time.now >= end.time
        }
        var rest = request
        rest.limit = min(Limit.listEntries, request.limit + 1)
        repeat {
            let (findings, horizon) = try await self.round(rest)
            for (name, finding) in findings {
                if case .deleted = finding { continue }
                guard entries.count < request.limit else { return (entries, entries.last?.name) }
                switch finding {
                case .object(let version): entries.append((name, version))
                case .doubtfulFolder:
                    if try await self.mayHaveKey(below: name, in: rest) {
                        entries.append((name, nil))
                    }
                    if isLate { return (entries, entries.last?.name ?? name) }
                default: entries.append((name, nil))
                }
            }
            guard let horizon else { return (entries, nil) }
            rest.after = horizon
            rest.limit = Limit.listEntries
        } while entries.count < request.limit && !isLate
        // Let the next page begin after the last returned entry, because a client that uses the last key as its marker
        // continues there, too. If this page is empty, the next one begins where the search has stopped.
        return (entries, entries.last?.name ?? rest.after)
    }

    /// Whether the common prefix `group` may still contain a key that clients have not deleted.
    ///
    /// If the search reaches its limit of rounds or time while it sees only deleted keys, the result is true, so that a
    /// list never omits a prefix that has keys.
    private mutating func mayHaveKey(below group: [UInt8], in request: ListRequest) async throws(ClusterError) -> Bool {
        let found = try await self.page(
            ListRequest(bucket: request.bucket, prefix: group, after: request.after, limit: 1),
            isSearch: true
        )
        return !found.entries.isEmpty || found.next != nil
    }

    /// Reads one page from the source and one from this cluster, and merges their names in order.
    ///
    /// The findings end at `horizon`, the last name that both pages cover, because a later name could be overridden by
    /// an entry that has not been read yet. `horizon` is nil if both lists have reached their end.
    private mutating func round(
        _ request: ListRequest
    ) async throws(ClusterError) -> (findings: [(key: [UInt8], value: Finding)], horizon: [UInt8]?) {
        // If the listing starts inside a common prefix, such as after `a/b` with the delimiter `/`, stores disagree on
        // whether they return that prefix (`a/`). So the source is not asked in this round: the prefix is returned as
        // doubtful, and the caller checks whether it still contains a key.
        if let group = request.after.flatMap(request.group), group != request.after {
            return ([(group, .doubtfulFolder)], group)
        }
        self.rounds += 1
        let theirs = try await self.sourcePage(request)
        await self.metadata.environment.failpoint(.readThrough)
        let ours = try await self.lister.listing(of: self.bucket, name: request.bucket) {
            $0.listedDuringImport
        }.entries(
            .overridingUpstream(self.bucket.id, prefix: request.prefix, delimiter: request.delimiter),
            after: request.after,
            limit: request.limit
        )
        var findings: [[UInt8]: Finding] = [:]
        for (name, object) in theirs.entries {
            findings[name] = object.map { .object(Version(describing: $0, in: self.bucket)) } ?? .folder
        }
        try await self.overlay(ours.entries, on: &findings, of: request)
        var ourEnd = ours.next
        if let group = ourEnd.flatMap(request.group), group != ourEnd {
            // The listing of the local bucket has timed out among the keys below a common prefix, so it is unknown
            // whether any key exists there. The prefix is marked as doubtful, so that it is searched for a key before
            // it is returned.
            findings[group] = .doubtfulFolder
            ourEnd = group
        }
        let horizon = [ourEnd, theirs.isTruncated ? theirs.entries.last?.name : nil].compactMap(\.self).min {
            $0.lexicographicallyPrecedes($1)
        }
        let ordered = findings.sorted { $0.key.lexicographicallyPrecedes($1.key) }
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.listPassesSourcePage), ourEnd == nil, horizon != nil {
            return (ordered, ordered.last?.key)
        }
        #endif
        return (ordered.filter { horizon?.lexicographicallyPrecedes($0.key) != true }, horizon)
    }

    private func sourcePage(_ request: ListRequest) async throws(ClusterError) -> RemoteListing {
        #if INJECTED_BUGS
        if self.metadata.settings.injects(.listSurvivesOutage) {
            return (try? await self.source.entries(of: request)) ?? RemoteListing()
        }
        #endif
        return try await self.link.ask { [source] in try await source.entries(of: request) }
    }

    /// Merges this cluster's list `entries` into `findings`, which holds what the import's source has listed.
    ///
    /// For a key that a client or the import has written or deleted here, the local state replaces that of the source.
    /// A common prefix whose keys may all have been deleted here is marked as `doubtfulFolder`.
    private func overlay(
        _ entries: [Listing.Entry],
        on findings: inout [[UInt8]: Finding],
        of request: ListRequest
    ) async throws(ClusterError) {
        for case .row(.object(_, let key), let body) in entries {
            findings[key.bytes] = body.isEmpty ? .deleted : .object(try decoding { try Version(decoding: body) })
        }
        let groups = entries.compactMap {
            if case .commonPrefix(let group) = $0 { group } else { nil }
        }
        guard !groups.isEmpty else { return }
        // The keys below these common prefixes may all have been deleted in this cluster. List the locally stored
        // objects: a prefix that appears in that list certainly has an object (`folder`), so it need not be searched
        // for a key that still exists.
        let stored = try await self.lister.storedPage(request, of: self.bucket)
        let end = stored.next.map { request.group(of: $0) ?? $0 }
        for group in groups where findings[group] != nil || end.map(group.lexicographicallyPrecedes) == false {
            findings[group] = .doubtfulFolder
        }
        for case .commonPrefix(let group) in stored.entries { findings[group] = .folder }
    }
}
