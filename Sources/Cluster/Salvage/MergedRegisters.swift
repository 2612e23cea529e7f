import MetadataStore
import StoreModel

/// The registers of a range in all directories, merged by key; one page of each is in memory.
struct MergedRegisters {
    private struct Cursor {
        let rows: OfflineRows
        var page: ArraySlice<(key: RegisterKey, row: OfflineRows.Row?)> = []
        var next: [UInt8]?
    }

    private let end: [UInt8]
    private var cursors: [Cursor]

    init(_ sources: [SalvageSource], from start: [UInt8], to end: [UInt8]) {
        self.end = end
        self.cursors = sources.compactMap { source in
            source.rows.map { Cursor(rows: $0, next: start) }
        }
    }

    /// The next register with its rows, newest first; none if all of them are damaged.
    mutating func next() async -> (key: RegisterKey, rows: [OfflineRows.Row])? {
        for index in self.cursors.indices {
            while self.cursors[index].page.isEmpty, let start = self.cursors[index].next {
                let page = await self.cursors[index].rows.page(from: start, to: self.end)
                self.cursors[index].page = page.rows[...]
                self.cursors[index].next = page.next
            }
        }
        guard let key = self.cursors.compactMap({ $0.page.first?.key }).min() else { return nil }
        var rows: [OfflineRows.Row] = []
        for index in self.cursors.indices {
            // Pages lack settled tombstones.
            let row =
                if self.cursors[index].page.first?.key == key {
                    self.cursors[index].page.removeFirst().row
                } else { await self.cursors[index].rows.row(of: key) }
            if let row { rows.append(row) }
        }
        return (key, rows.newestFirst)
    }
}

extension [OfflineRows.Row] {
    /// The rows of one register, by descending ballot.
    var newestFirst: Self { self.sorted { $0.ballot > $1.ballot } }
}
