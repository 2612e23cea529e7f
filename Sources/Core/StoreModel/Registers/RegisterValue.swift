/// The value of a register: a record, and the history that the protocol needs.
///
///     version u8 = 1 or 2 | flags u8 | change number u64 | recent operations: u32 count, u64 each
///     | body: u32 length, bytes | detached list name, if flagged | version 2: recent requests
///
/// flags: bit 0 tombstone (the record is deleted), bit 1 garbage (the record has work for garbage collection), bit 2
/// the segment list of the body is detached.
/// Source: docs/protocol/registers.md, "Outcome".
package struct RegisterValue: Hashable, Sendable, BinaryRecord {
    /// Higher change numbers are refused, so that none can overflow.
    package static let highestChange: UInt64 = 1 << 62

    /// Number of changes chosen so far, including this one.
    package var changeNumber: UInt64
    /// Ids of the last changes, oldest first, at most ``Limit/recentOperations``.
    package var recentOperations: [OperationID]
    /// The encoded record; `nil` for a tombstone.
    ///
    /// Not `?`, whose implicit nil makes initializers copy the struct.
    package var body: Optional<[UInt8]>
    /// The record has dropped references that are not released yet, or a pending rename.
    package var hasGarbage: Bool
    /// Names the detached segment list that is missing in ``body``; nil for a whole value.
    ///
    /// Only replicas, and requests to them, have values with a detached list.
    package let detachedList: DetachedListName?
    /// Requests of clients that have lately changed an object's key; tombstones have them, too.
    package var recentRequests: RecentRequests

    /// The record is deleted, and no work is left for it.
    package var isTombstone: Bool { self.body == nil }

    /// Bytes of the parts whose size varies, for bounds on memory and messages.
    package var byteCount: Int { (self.body?.count ?? 0) + self.recentRequests.byteCount }

    package init(
        changeNumber: UInt64,
        recentOperations: [OperationID],
        body: [UInt8]?,
        hasGarbage: Bool,
        detachedList: DetachedListName? = nil,
        recentRequests: RecentRequests = RecentRequests()
    ) {
        precondition(body != nil || detachedList == nil, "A tombstone has no detached list.")
        precondition(recentOperations.count <= Limit.recentOperations, "Recent operations are bounded.")
        precondition(body != nil || !hasGarbage, "A tombstone has no garbage.")
        assert(changeNumber <= Self.highestChange, "A higher number cannot be decoded.")
        self.changeNumber = changeNumber
        self.recentOperations = recentOperations
        self.body = body
        self.hasGarbage = hasGarbage
        self.detachedList = detachedList
        self.recentRequests = recentRequests
    }

    package init(from reader: inout ByteReader) throws(RecordError) {
        let version: UInt8 = try reader.read()
        guard version == 1 || version == 2 else { throw .unsupportedVersion(version) }
        let flags: UInt8 = try reader.read()
        guard flags < 8, flags & 1 == 0 || flags == 1 else { throw .unknownTag(flags) }
        let changeNumber: UInt64 = try reader.read()
        guard changeNumber <= Self.highestChange else { throw .invalid("change number") }
        let operations = try reader.readList(limit: Limit.recentOperations, OperationID.init(from:))
        let body = try reader.readBytes(limit: Limit.registerValueBytes)
        guard flags & 1 == 0 || body.isEmpty else { throw .invalid("tombstone with a body") }
        let list = flags & 4 == 4 ? try DetachedListName(from: &reader) : nil
        let requests = version == 2 ? try RecentRequests(from: &reader) : RecentRequests()
        guard version == 1 || !requests.isEmpty else { throw .invalid("no recent requests") }
        self.init(
            changeNumber: changeNumber,
            recentOperations: operations,
            body: flags & 1 == 1 ? nil : body,
            hasGarbage: flags & 2 == 2,
            detachedList: list,
            recentRequests: requests
        )
    }

    package func encode(into writer: inout ByteWriter) {
        assert((self.body?.count ?? 0) <= Limit.registerValueBytes, "A value is bounded.")
        assert(self.recentOperations.count <= Limit.recentOperations, "Recent operations are bounded.")
        writer.write(UInt8(self.recentRequests.isEmpty ? 1 : 2))
        let history = (self.body == nil ? 1 : 0) | (self.hasGarbage ? 2 : 0)
        writer.write(UInt8(history | (self.detachedList == nil ? 0 : 4)))
        writer.write(self.changeNumber)
        writer.writeList(self.recentOperations)
        writer.writeBytes(self.body ?? [])
        self.detachedList?.encode(into: &writer)
        if !self.recentRequests.isEmpty { self.recentRequests.encode(into: &writer) }
    }
}
