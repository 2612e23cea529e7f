import ChunkClient
import StoreModel

/// Decides which bytes of by-reference parts must be copied when an upload is completed.
///
/// A reference keeps the whole source on disk, including all that the source borrows, so an object that uses less than
/// a quarter of that gets its own chunks. A chunk that spans a part boundary stays shared if adjacent parts cover all
/// of it. The type does no I/O. Source: docs/protocol/content.md, "Part copies".
struct ReferencePlan: Hashable, Sendable {
    /// Pieces of one part, as ``PartPieces`` cuts it.
    struct Pieces: OptionSet, Hashable, Sendable {
        let rawValue: UInt8

        static let head = Self(rawValue: 1)
        static let whole = Self(rawValue: 2)
        static let tail = Self(rawValue: 4)
        static let all: Self = [.head, .whole, .tail]
    }

    /// A source is copied instead of referenced if the object uses less than 1 / `leastShare` of the bytes that the
    /// reference would keep on disk.
    static let leastShare: UInt64 = 4

    /// The pieces to be copied of each part, in the order of the parts.
    private(set) var copies: [Pieces]

    /// The chunk within which the previous part ends.
    private struct CutChunk {
        let name: ChunkName
        /// Bytes of it that the parts so far contain.
        var bytes: Int
        /// These parts, and their pieces within the chunk.
        var pieces: [(part: Int, piece: Pieces)]
    }

    /// - Parameters:
    ///   - parts: The parts of the new object, in order.
    ///   - keptBytes: The bytes that a reference to each source keeps on disk; a source without an entry counts with
    ///     the size of its object.
    init(_ parts: [PartRecord], keptBytes: [ManifestID: UInt64] = [:]) {
        self.copies = Array(repeating: [], count: parts.count)
        let barelyUsed = Self.barelyUsedSources(parts, keptBytes: keptBytes)
        var cut: CutChunk?
        for (place, part) in parts.enumerated() where part.size > 0 {
            let isBarelyUsed = part.range.map { barelyUsed.contains($0.manifest) }
            // A part with extents keeps the chunks at its ends whole.
            guard isBarelyUsed == false, part.extents.isEmpty else {
                self.copy(cut)
                cut = nil
                if isBarelyUsed == true { self.copies[place] = .all }
                continue
            }
            self.add(part, at: place, cut: &cut)
        }
        self.copy(cut)
    }

    var isEmpty: Bool { self.copies.allSatisfy(\.isEmpty) }

    private mutating func copy(_ cut: CutChunk?) {
        for (part, piece) in cut?.pieces ?? [] { self.copies[part].insert(piece) }
    }

    private mutating func add(_ part: PartRecord, at place: Int, cut: inout CutChunk?) {
        let pieces = PartPieces(part.segments, part.content)
        if let head = pieces.head, let first = part.segments.first {
            if cut?.name == first.chunk(0), let bytes = cut?.bytes, head.lowerBound == bytes {
                cut?.bytes = Int(head.upperBound)
                cut?.pieces.append((place, .head))
            } else {
                self.copy(cut)
                self.copies[place].insert(.head)
                cut = nil
            }
            // If the part ends within the same chunk, the next part decides.
            if Int(head.upperBound) < first.bytes(ofChunk: 0) { return }
        } else {
            self.copy(cut)
        }
        cut = nil
        if let tail = pieces.tail, let last = part.segments.last {
            cut = CutChunk(name: last.chunk(last.count - 1), bytes: tail.count, pieces: [(place, .tail)])
        }
    }

    /// Sources of which the parts use less than a quarter, over all parts.
    private static func barelyUsedSources(_ parts: [PartRecord], keptBytes: [ManifestID: UInt64]) -> Set<ManifestID> {
        var ranges: [ManifestID: (objectBytes: UInt64, used: [Range<UInt64>])] = [:]
        for part in parts {
            guard let range = part.range else { continue }
            let used = range.offset..<range.offset + part.size
            ranges[range.manifest, default: (range.objectBytes, [])].used.append(used)
        }
        return Set(
            ranges.filter { manifest, source in
                var bytes: UInt64 = 0
                var end: UInt64 = 0
                for range in source.used.sorted(by: { $0.lowerBound < $1.lowerBound }) {
                    let start = max(range.lowerBound, end)
                    bytes += max(range.upperBound, start) - start
                    end = max(end, range.upperBound)
                }
                return bytes < (keptBytes[manifest] ?? source.objectBytes) / Self.leastShare
            }.keys
        )
    }
}
