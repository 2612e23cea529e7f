import MetadataStore
import PeerProtocol
import Register
import Runtime
import StoreModel

/// Subjects of garbage collection and of repair.
extension RowScan {
    /// The rows of a secondary index; `read` returns at most this many after a row's key.
    mutating func indexed(
        by read: ([UInt8]?, Int) async throws(MetadataError) -> [StoredRow]
    ) async throws(MetadataError) -> ScanPage {
        self.last = self.request.after
        while true {
            let left = self.request.limit - self.page.count
            let batch = try await read(self.last, min(left, Self.garbagePage))
            guard !batch.isEmpty else { return ScanPage(rows: self.page, next: nil) }
            for row in batch {
                self.visited += 1
                self.last = row.key
                if let scanned = self.scanned(row) { self.report(scanned) }
            }
            if self.isFull { return ScanPage(rows: self.page, next: self.last) }
        }
    }
}

extension RowScan {

    mutating func tombstones(before round: UInt64) async throws(MetadataError) -> ScanPage {
        var after: (round: UInt64, row: [UInt8])?
        if let marker = self.request.after {
            var reader = ByteReader(marker)
            // No row follows a malformed marker.
            guard let round = try? reader.read(UInt64.self), let row = try? reader.readRaw(reader.left) else {
                return ScanPage(rows: [], next: nil)
            }
            after = (round, Array(row))
        }
        while true {
            let batch = try await self.rows.tombstones(
                before: round,
                after: after,
                limit: min(self.request.limit - self.page.count, Self.tombstonePage)
            )
            guard !batch.isEmpty else { return ScanPage(rows: self.page, next: nil) }
            for row in batch {
                self.visited += 1
                guard case .row(let content) = row.content else { continue }
                after = (content.accepted.round, row.key)
                if let scanned = self.scanned(row) { self.report(scanned) }
            }
            guard let last = after else { return ScanPage(rows: self.page, next: nil) }
            if self.isFull {
                var writer = ByteWriter()
                writer.write(last.round)
                writer.writeRaw(last.row)
                return ScanPage(rows: self.page, next: writer.bytes)
            }
        }
    }

    /// The rows that are known to be damaged.
    mutating func damaged() -> ScanPage {
        for row in self.rows.damagedRows {
            if let after = self.request.after, !after.lexicographicallyPrecedes(row) { continue }
            if self.isFull { return ScanPage(rows: self.page, next: self.last) }
            self.last = row
            if let scanned = self.scanned(StoredRow(key: row, content: .corrupt)) {
                self.report(scanned)
            }
        }
        return ScanPage(rows: self.page, next: nil)
    }
}

/// Subjects of the orphan search.
extension RowScan {
    /// All rows with this prefix.
    mutating func rows(of prefix: [UInt8]) async throws(MetadataError) -> ScanPage {
        try await self.range(
            from: self.request.after.map { $0 + [0] } ?? prefix,
            to: CommonPrefix.end(of: prefix),
            nameStart: 0
        )
    }

    /// The record of a manifest with unconfirmed references; nil for any other.
    func unconfirmed(_ value: RegisterValue, of key: RegisterKey) -> [UInt8]? {
        guard let body = value.body,
            let record = self.rows.suspects.decoding(key, { try ManifestRecord(decoding: body) })
        else { return nil }
        return record.references.contains { !$0.confirmed } ? body : nil
    }

    /// Whether an object has references to check, or may have versions to archive.
    func needsCheck(_ value: RegisterValue, of key: RegisterKey) -> Bool {
        guard let body = value.body, let record = self.rows.suspects.decoding(key, { try ObjectRecord(decoding: body) })
        else { return false }
        return record.versions.count > 2
            || record.holders.contains { version in
                if case .manifest = version.content { true } else { false }
            }
    }
}
