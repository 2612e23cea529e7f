import ChunkClient
package import Content
package import MetadataClient
import Metrics
package import ObjectStore
import Register
import Runtime
package import StoreModel
import Synchronization

/// Reads and changes the versions of a key, archived ones included: fetches the pages that a search or a change needs.
///
/// Pages never change, so a result is that of the instant at which the record was read, and cached pages need no
/// invalidation. Source: docs/protocol/archive.md.
package final class VersionArchive: Sendable {
    /// Maximum attempts of one operation; it retries if a compaction replaces the pages it needs.
    private static let attemptsMax = 10
    /// Times that a search is repeated with further pages: usually once for each level.
    private static let searchesMax = 1_000
    private static let parallelReads = 8

    package let metadata: MetadataClient
    private let chunks: ChunkReplicas
    private let cache: Mutex<BoundedCache<VersionID, ArchivePage>>
    private let pagesRead = Counter(label: "archive_pages_read_total")

    init(metadata: MetadataClient, chunks: ChunkReplicas, cacheBytes: Int) {
        self.metadata = metadata
        self.chunks = chunks
        self.cache = Mutex(BoundedCache(countMax: 4_096, costMax: cacheBytes))
    }

    /// Reads the record of a key, and returns what `search` finds in it and its pages.
    ///
    /// - Throws: `dataUnavailable` if no node returns a page that the record still names.
    package func read<Value>(
        _ target: ObjectLocation,
        _ search: (ObjectRecord, inout PageSet) -> Value
    ) async throws(ClusterError) -> Value {
        var record = try await self.metadata.record(target)
        for _ in 0..<Self.attemptsMax {
            do throws(ClusterError) {
                return try await self.withPages(of: target.key) { search(record, &$0) }
            } catch {
                #if INJECTED_BUGS
                if self.metadata.settings.injects(.readerTrustsOldRecord) {
                    var none = PageSet()
                    return search(record, &none)
                }
                #endif
                record = try await self.record(target, replacing: record, after: error)
            }
        }
        throw ClusterError(.busy, "archive pages were replaced again and again")
    }

    /// Changes an object as ``MetadataClient/change(_:_:making:)`` does, with the pages it needs.
    package func change<Change: PagedChange>(
        _ target: ObjectLocation,
        _ terms: WriteTerms,
        making make: (BucketRecord) throws(ClusterError) -> Change
    ) async throws(ClusterError) -> Change.Outcome {
        // No ceiling exceeds this ballot, so a dry run with it visits all pages the change needs.
        let highest = Ballot(round: Ballot.highestRound, node: .max, incarnation: 0, sequence: 0)
        var pages = PageSet()
        var bucket = target.bucket
        for _ in 0..<Self.attemptsMax {
            let outcome = try await self.metadata.change(target, terms) { current in
                bucket = current
                return ChangeWithPages(try make(current), pages)
            }
            let value: RegisterValue?
            switch outcome {
            case .executed(let outcome): return outcome
            case .needsPages(let found): value = found
            }
            let change = try make(bucket)
            do throws(ClusterError) {
                pages = try await self.withPages(of: target.key) { pages in
                    // The dry run ignores errors, because the real change reports them.
                    _ = try? change.apply(to: value, ballot: highest, pages: &pages)
                    return pages
                }
            } catch {
                _ = try await self.record(target, replacing: try decoding { try ObjectRecord(value) }, after: error)
            }
            await self.metadata.environment.failpoint(.changeWithPages)
            #if INJECTED_BUGS
            if let outcome = try await self.editByOldPages(change, target: target, old: value, pages: pages) {
                return outcome
            }
            #endif
        }
        throw ClusterError(.busy, "archive pages were replaced again and again")
    }

    /// Repeats `search` until it has all the pages that it needs.
    package func withPages<Value>(
        of key: RegisterKey,
        _ search: (inout PageSet) -> Value
    ) async throws(ClusterError) -> Value {
        var pages = PageSet()
        for _ in 0..<Self.searchesMax {
            let value = search(&pages)
            if pages.missing.isEmpty { return value }
            await self.metadata.environment.failpoint(.readPages)
            let missing = pages.missing
            let read = await self.metadata.environment.background.map(missing, width: Self.parallelReads) { reference in
                await outcome { () throws(ClusterError) in try await self.page(reference, of: key) }
            }
            for (page, reference) in zip(try read.values(), missing) {
                pages.insert(page, as: reference)
            }
        }
        throw ClusterError(.busy, "the operation needs too many archive pages")
    }

    /// Reads the record again after one of its pages could not be read (rule V11).
    ///
    /// - Throws: `error`, unless the pages have been replaced.
    private func record(
        _ target: ObjectLocation,
        replacing old: ObjectRecord,
        after error: ClusterError
    ) async throws(ClusterError) -> ObjectRecord {
        guard error.code == .dataUnavailable else { throw error }
        let record = try await self.metadata.record(target)
        guard record.archive?.pages == old.archive?.pages else { return record }
        self.chunks.reportUnavailable(error)
        throw error
    }

    private func page(_ reference: PageReference, of key: RegisterKey) async throws(ClusterError) -> ArchivePage {
        var page = self.cache.withLock { $0.value(for: reference.id) }
        if page == nil {
            let bytes = try await self.chunks.readPage(reference.segment)
            let read = try self.metadata.records.decoding(key) { try ArchivePage(decoding: bytes) }
            self.pagesRead.increment()
            self.cache.withLock { $0.insert(read, for: reference.id, cost: bytes.count) }
            page = read
        }
        guard let page, page.key == key, page.height == reference.height else {
            throw ClusterError(.internalError, "page \(reference.id) does not belong to \(key)")
        }
        return page
    }
}
