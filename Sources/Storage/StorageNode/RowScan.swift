import MetadataStore
import PeerProtocol
import Register
import Runtime
import StoreModel

/// Reads one page of rows for a ``ScanRequest``.
///
/// Bounded by the rows reported, their bytes, and the rows visited. The next page starts after the last row visited,
/// whether it was reported or not.
struct RowScan: Sendable {
    /// Maximum bytes of a page without its last row; far below the limit of a message.
    static let pageBytes = 2 << 20
    /// Rows visited for one page, reported or not.
    private static let visitedMax = 10 * Limit.scanRows
    /// Rows read at once through a secondary index.
    static let garbagePage = 8
    static let tombstonePage = 256
    /// Rows of a group that are skipped one by one.
    private static let skippedMax = 2
    /// Bytes of an encoded row without its content: length and longest key, ballot, tag, length.
    private static let envelopeBytes = 4 + RegisterKey.longestRow + Ballot.byteCount + 1 + 4

    let rows: MetadataStore
    private let local: LocalPartitions
    let request: ScanRequest

    var page: [ScannedRow] = []
    var bytes = 0
    var visited = 0
    var last: [UInt8]?
    /// Offset of names in the keys of rows.
    private var nameStart = 0
    /// Whether there are rows after the page.
    private var isCut = false
    /// The group of which a live key has been reported: its other keys are skipped.
    private var doneGroup: [UInt8]?
    /// Rows of that group skipped so far.
    private var skipped = 0

    init(_ rows: MetadataStore, local: LocalPartitions, _ request: ScanRequest) {
        self.rows = rows
        self.local = local
        self.request = request
    }

    mutating func run() async throws(MetadataError) -> ScanPage {
        switch self.request.subject {
        case .objects(let bucket, let prefix, _), .overridingUpstream(let bucket, let prefix, _),
            .versions(let bucket, let prefix, _), .forLifecycle(let bucket, let prefix),
            .snapshot(let bucket, _, let prefix, _), .changed(let bucket, _, let prefix):
            return try await self.names(in: RowRange.objects(of: bucket), prefix)
        case .importStates(let bucket), .publicObjects(let bucket):
            return try await self.names(in: RowRange.objects(of: bucket), [])
        case .uploads(let bucket, let prefix, _):
            return try await self.names(in: RowRange.uploads(of: bucket), prefix)
        case .parts(let bucket, let upload):
            let rowPrefix = RowRange.parts(of: upload, in: bucket)
            return try await self.range(
                from: rowPrefix + (self.request.after.map { $0 + [0] } ?? []),
                to: CommonPrefix.end(of: rowPrefix),
                nameStart: rowPrefix.count
            )
        case .buckets:
            let first = self.request.after.map { $0 + [0] } ?? []
            return try await self.range(
                from: RowRange.buckets + first,
                to: CommonPrefix.end(of: RowRange.buckets),
                nameStart: RowRange.buckets.count
            )
        case .garbage: return try await self.indexed(by: self.rows.garbage)
        case .revised(let bucket): return try await self.objects(in: .revisions, of: bucket)
        case .outboxes(let bucket): return try await self.objects(in: .outboxes, of: bucket)
        case .unreplicated(let bucket, let failed):
            return try await self.keys(in: failed ? .unreplicable : .unreplicated, of: bucket)
        case .replicating(let failed):
            return try await self.objects(in: failed ? .unreplicable : .unreplicated, of: nil)
        case .deadLetters(let subscription):
            return try await self.names(in: RowRange.deadLetters, subscription?.encoded ?? [])
        case .tombstones(let round): return try await self.tombstones(before: round)
        case .damaged: return self.damaged()
        case .unconfirmed, .manifests: return try await self.rows(of: RowRange.manifests)
        case .contents: return try await self.rows(of: RowRange.objects)
        case .partRows: return try await self.rows(of: RowRange.parts)
        // These are no rows: see ``StorageNode/dispatch(_:under:from:)``.
        case .chunkManifests: return ScanPage(rows: [], next: nil)
        }
    }

    /// The rows of an index, of one bucket or of all.
    private mutating func objects(in index: ObjectIndex, of bucket: BucketID?) async throws(MetadataError) -> ScanPage {
        let prefix = bucket.map(RowRange.objects) ?? RowRange.objects
        return try await self.indexed { [rows] after, limit throws(MetadataError) in
            try await index.rows(in: rows, withPrefix: prefix, after: after, limit: limit)
        }
    }

    /// The same for a listing, whose names are the keys of objects and not those of rows.
    private func keys(in index: ObjectIndex, of bucket: BucketID) async throws(MetadataError) -> ScanPage {
        let prefix = RowRange.objects(of: bucket)
        let request = ScanRequest(
            self.request.subject,
            after: self.request.after.map { prefix + $0 },
            limit: self.request.limit
        )
        var scan = RowScan(self.rows, local: self.local, request)
        let page = try await scan.objects(in: index, of: bucket)
        return ScanPage(rows: page.rows, next: page.next.map { Array($0.dropFirst(prefix.count)) })
    }

    /// The rows with `rowPrefix` whose names begin with `prefix`.
    private mutating func names(in rowPrefix: [UInt8], _ prefix: [UInt8]) async throws(MetadataError) -> ScanPage {
        guard let first = self.first(prefix) else { return ScanPage(rows: [], next: nil) }
        let start = rowPrefix + first
        let end = CommonPrefix.end(of: rowPrefix + prefix)
        return try await self.range(from: start, to: end, nameStart: rowPrefix.count)
    }

    /// The first key of the page; nil if there can be none.
    private func first(_ prefix: [UInt8]) -> [UInt8]? {
        guard let after = self.request.after else { return prefix }
        let isGroup = self.request.group(of: after) == after
        guard let next = isGroup ? CommonPrefix.end(of: after) : after + [0] else { return nil }
        return next.lexicographicallyPrecedes(prefix) ? prefix : next
    }

    /// Visits the rows of a range until the page is full, in one iteration.
    ///
    /// The next page starts after a name, which begins at `nameStart` in a row's key.
    mutating func range(from start: [UInt8], to end: [UInt8]?, nameStart: Int) async throws(MetadataError) -> ScanPage {
        self.nameStart = nameStart
        self = try await self.rows.iterate(from: start, to: end, self) { scan, key in
            scan.skip(key)
        } visit: { scan, row in
            scan.visit(row)
        }
        return ScanPage(rows: self.page, next: self.isCut ? self.last : nil)
    }

    var isFull: Bool {
        self.page.count >= self.request.limit || self.bytes >= Self.pageBytes || self.visited >= Self.visitedMax
    }

    /// The next step without decoding the row of that key; nil if it must be decoded.
    ///
    /// After its first live key the rest of a group is skipped: row by row at first, since most groups are small, then
    /// by one seek.
    private mutating func skip(_ key: RawSpan) -> IterationStep? {
        if self.isFull {
            self.isCut = true
            return .stop
        }
        guard let group = self.doneGroup else { return nil }
        guard key.starts(with: group, at: self.nameStart) else {
            self.doneGroup = nil
            return nil
        }
        self.visited += 1
        self.skipped += 1
        let row = [UInt8](key)
        self.last = Array(row[self.nameStart...])
        guard self.skipped >= Self.skippedMax else { return .next }
        return CommonPrefix.end(of: row[..<self.nameStart] + group).map { .seek($0) } ?? .stop
    }

    private mutating func visit(_ row: StoredRow) -> IterationStep {
        self.visited += 1
        let name = Array(row.key[self.nameStart...])
        self.last = name
        guard let scanned = self.scanned(row) else { return .next }
        if case .row(let content) = row.content {
            self.rows.tombstoneStore.enqueue(content, of: scanned.key)
        }
        if case .live = scanned.content, let group = self.request.group(of: name) {
            self.doneGroup = group
            self.skipped = 0
        }
        self.report(scanned)
        return .next
    }

    mutating func report(_ row: ScannedRow) {
        self.page.append(row)
        assert(self.page.count <= Limit.scanRows, "A page is bounded.")
        self.bytes += Self.envelopeBytes
        if case .live(let record) = row.content { self.bytes += record.count }
    }

    /// The row to report; nil if the subject does not include it, or the node is no replica of it.
    func scanned(_ row: StoredRow) -> ScannedRow? {
        // An unreadable key belongs to no register.
        guard let key = try? RegisterKey(row: row.key), self.local.contains(key.partition) else { return nil }
        switch row.content {
        case .corrupt: return ScannedRow(key: key, accepted: .zero, content: .corrupt)
        case .row(let content):
            guard let value = content.value else { return nil }
            let reported: ScannedRow.Content
            switch self.request.subject {
            case .unconfirmed:
                guard let record = self.unconfirmed(value, of: key) else { return nil }
                reported = .live(record)
            case .contents:
                guard self.needsCheck(value, of: key) else { return nil }
                reported = .live([])
            case .manifests: reported = value.body.map { .live($0) } ?? .deleted
            default: reported = self.content(of: key, value)
            }
            if case .corrupt = reported { self.rows.suspects.insert(key) }
            return ScannedRow(key: key, accepted: content.accepted, content: reported)
        }
    }

    private func content(of key: RegisterKey, _ value: RegisterValue) -> ScannedRow.Content {
        guard let body = value.body else { return .deleted }
        switch key {
        case .bucket, .part, .deadLetter: return .live(body)
        case .upload: return Self.listedUpload(body)
        case .manifest, .layout, .accessKeys, .quotas, .jobs, .signOuts, .clusterKeys, .servers:
            return .live([])
        case .object:
            if case .objects = self.request.subject { return Self.listed(body) }
            guard let record = try? ObjectRecord(decoding: body) else { return .corrupt }
            switch self.request.subject {
            case .versions where record.incoming != nil: return .undecided
            case .snapshot where record.incoming != nil, .changed where record.incoming != nil:
                return .undecided
            case .snapshot(_, let generation, _, _):
                return record.version(at: generation).map { .live($0.withoutContent.encoded) } ?? .deleted
            case .changed(_, let generation, _):
                return record.difference(from: generation).map { .live($0.encoded) } ?? .deleted
            case .revised:
                return .live(
                    record.revisions.map { revision in
                        var listed = revision
                        listed.version = revision.version.withoutContent
                        return listed
                    }.encoded
                )
            case .outboxes: return .live(record.outbox.encoded)
            case .unreplicated, .replicating:
                return record.replication.map { .live($0.encoded) } ?? .deleted
            case .versions: return VersionList(record).map { .live($0.encoded) } ?? .deleted
            case .importStates: return ListedImportState(of: record).map { .live($0.encoded) } ?? .deleted
            case .publicObjects: return record.versions.contains(where: \.access.isPublic) ? .live([]) : .deleted
            case .overridingUpstream: return record.listedDuringImport.map { .live($0) } ?? .deleted
            case .forLifecycle:
                return record.versions.isEmpty ? .deleted : .live(record.lifecycleFields.encoded)
            default: return record.current.map { .live($0.withoutContent.encoded) } ?? .deleted
            }
        }
    }

    private static func listedUpload(_ body: [UInt8]) -> ScannedRow.Content {
        guard let record = try? UploadRecord(decoding: body) else { return .corrupt }
        return switch record.state {
        case .open: .live(record.upload.withoutMetadata.encoded)
        case .completing: .undecided
        case .closed: .deleted
        }
    }

    private static func listed(_ body: [UInt8]) -> ScannedRow.Content {
        switch try? ObjectRecord.listed(in: body) {
        case .version(let version)?: .live(version)
        case .undecided?: .undecided
        case .absent?: .deleted
        case nil: .corrupt
        }
    }
}
