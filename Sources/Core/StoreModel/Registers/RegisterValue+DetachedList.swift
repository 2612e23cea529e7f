/// Identifies the detached segment list of a register's value.
///
///     bytes u32 | digest u64
package struct DetachedListName: Hashable, Sendable, BinaryRecord {
    /// Length of the list, at least 1.
    package let byteCount: Int
    /// Its ``SegmentList/digest``.
    package let digest: UInt64

    package init(byteCount: Int, digest: UInt64) {
        precondition((1...Limit.registerValueBytes).contains(byteCount), "Detached lists are bounded.")
        self.byteCount = byteCount
        self.digest = digest
    }

    package init(of detachedList: [UInt8]) {
        self.init(byteCount: detachedList.count, digest: StableHash.value(ofWords: detachedList))
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let count = Int(try reader.read(UInt32.self))
        guard (1...Limit.registerValueBytes).contains(count) else {
            throw .tooLong(bytes: count, limit: Limit.registerValueBytes)
        }
        self.byteCount = count
        self.digest = try reader.read()
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(UInt32(self.byteCount))
        writer.write(self.digest)
    }
}

/// A value whose segment list is detached.
package struct SplitValue: Hashable, Sendable {
    /// The value with the list's name in place of the list.
    package let head: RegisterValue
    package let detachedList: [UInt8]
}

/// Detached segment lists: the segments and parts of a sealed manifest never change, its references often do.
///
/// So a long list is stored once, in a row of its own, and later values carry only its name: replicas that have the
/// list neither receive nor write it again. Source: docs/protocol/registers.md, "Detached lists".
extension RegisterValue {
    /// Detaches the segments and parts of a manifest that take `least` bytes or more.
    ///
    /// - Returns: nil if the list is shorter, or the bytes are not a manifest.
    package func split(_ key: RegisterKey, from least: Int) -> SplitValue? {
        guard case .manifest = key, self.detachedList == nil, let body = self.body,
            let range = ManifestRecord.listRange(in: body), range.count >= max(1, least)
        else { return nil }
        let detachedList = Array(body[range])
        let head = self.with(
            body: Array(body[..<range.lowerBound] + body[range.upperBound...]),
            detachedList: DetachedListName(of: detachedList)
        )
        assert(head.joined(detachedList) == self, "A split value can be joined again.")
        return SplitValue(head: head, detachedList: detachedList)
    }

    /// The whole value with its list; nil if the length differs.
    ///
    /// - Precondition: the bytes have the digest of the name.
    package func joined(_ detachedList: [UInt8]) -> RegisterValue? {
        let start = ManifestRecord.listStart
        guard let name = self.detachedList, name.byteCount == detachedList.count, let body = self.body,
            body.count >= start
        else { return nil }
        return self.with(body: Array(body[..<start] + detachedList + body[start...]), detachedList: nil)
    }

    private func with(body: [UInt8], detachedList: DetachedListName?) -> RegisterValue {
        RegisterValue(
            changeNumber: self.changeNumber,
            recentOperations: self.recentOperations,
            body: body,
            hasGarbage: self.hasGarbage,
            detachedList: detachedList,
            recentRequests: self.recentRequests
        )
    }
}

extension ManifestRecord {
    /// Offset of the segment runs in an encoded record: after version, state, class and their count.
    package static let listStart = 1 + 1 + 1 + 4

    /// The range of the segment runs and the part list in an encoded record; nil if it is invalid.
    fileprivate static func listRange(in body: [UInt8]) -> Range<Int>? {
        guard body.count >= Self.listStart else { return nil }
        let count = body[(Self.listStart - 4)..<Self.listStart].reduce(0) { $0 << 8 | Int($1) }
        guard count <= Limit.segmentRuns else { return nil }
        let end = Self.listStart + count * SegmentList.runBytes
        guard end <= body.count else { return nil }
        let partBytes = Self.hasParts(version: body[0]) ? PartList.byteCount(in: body[end...]) ?? 0 : 0
        return Self.listStart..<end + partBytes
    }
}
