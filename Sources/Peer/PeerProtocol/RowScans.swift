import Runtime
package import StoreModel

/// The pages of a scan of the local node's rows, in the order of the rows.
///
/// The sequence ends without an error only after the last page. A cancelled task and an unreadable page throw, so a
/// caller whose loop has ended has seen every row. A single damaged row arrives as ``ScannedRow/Content/corrupt``.
package struct RowPages: AsyncSequence, AsyncIteratorProtocol, Sendable {
    private let storage: any LocalStorage
    private let subject: ScanRequest.Subject
    private let pageRows: Int
    private var position: [UInt8]?
    private var hasEnded = false

    fileprivate init(of subject: ScanRequest.Subject, in storage: any LocalStorage, after: [UInt8]?, pageRows: Int) {
        self.storage = storage
        self.subject = subject
        self.pageRows = Swift.min(pageRows, Limit.scanRows)
        self.position = after
    }

    package func makeAsyncIterator() -> RowPages { self }

    /// - Throws: `CancellationError`, or a ``PeerCallError`` if the node cannot read its rows now.
    package mutating func next() async throws -> ScanPage? {
        guard !self.hasEnded else { return nil }
        try Task.checkCancellation()
        let page = try await self.storage.scan(ScanRequest(self.subject, after: self.position, limit: self.pageRows))
        // A scrub returns the empty position for as long as it is still reading rows, and keeps its own place.
        assert(page.next?.isEmpty != false || page.next != self.position, "Each page moves the scan forward.")
        self.position = page.next
        self.hasEnded = page.next == nil
        return page
    }

    /// Makes the next page begin after a position, for example after the last row of a bucket.
    package mutating func skip(to position: [UInt8]) { self.position = position }
}

/// The buckets in the local node's rows, in the order of their names.
///
/// A local row may be outdated. The sequence omits a damaged row, and reports a record that it cannot decode to
/// ``LocalStorage/suspects``. So the absence of a bucket here never permits a deletion.
package struct LocalBuckets: AsyncSequence, AsyncIteratorProtocol, Sendable {
    private var pages: RowPages
    private let suspects: SuspectRecords
    private var rows: ArraySlice<ScannedRow> = []

    fileprivate init(in storage: any LocalStorage) {
        self.pages = storage.pages(of: .buckets)
        self.suspects = storage.suspects
    }

    package func makeAsyncIterator() -> LocalBuckets { self }

    /// - Throws: as ``RowPages/next()``.
    package mutating func next() async throws -> (name: BucketName, record: BucketRecord)? {
        while true {
            while let row = self.rows.popFirst() {
                guard case .bucket(let name) = row.key, case .live(let body) = row.content,
                    let record = self.suspects.decoding(row.key, { try BucketRecord(decoding: body) })
                else { continue }
                return (name, record)
            }
            guard let page = try await self.pages.next() else { return nil }
            self.rows = page.rows[...]
        }
    }
}

extension LocalStorage {
    /// Scans the local rows of a subject, from the beginning or after a position that an earlier page has returned.
    ///
    /// A page has at most `pageRows` rows, and never more than `Limit.scanRows`.
    package func pages(
        of subject: ScanRequest.Subject,
        after position: [UInt8]? = nil,
        pageRows: Int = Limit.scanRows
    ) -> RowPages {
        RowPages(of: subject, in: self, after: position, pageRows: pageRows)
    }

    /// Scans the local records of buckets; a node that is no replica of the system partition has none.
    package func buckets() -> LocalBuckets { LocalBuckets(in: self) }

    /// The buckets that have a local row of a subject, in the order of their ids; it reads one row for each bucket.
    ///
    /// - Precondition: the positions of the subject are the keys of its rows.
    /// - Throws: as ``RowPages/next()``.
    package func bucketIDs(withRowsOf subject: ScanRequest.Subject) async throws -> [BucketID] {
        var found: [BucketID] = []
        var pages = self.pages(of: subject, pageRows: 1)
        while let page = try await pages.next() {
            guard let bucket = page.rows.first?.key.bucket else { continue }
            assert(bucket != found.last, "The scan has skipped all rows of the last bucket.")
            found.append(bucket)
            pages.skip(to: RegisterKey.endOfObjects(in: bucket))
        }
        return found
    }
}
