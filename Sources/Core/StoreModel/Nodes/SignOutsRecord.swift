/// Revocation list of the console: sessions that have ended before their expiry.
///
///     version u8 = 1 | entries: u32 count, each: access key, session u64, expiry u64
///
/// Source: docs/format/records.md, "Sign-outs".
package struct SignOutsRecord: Hashable, Sendable, BinaryRecord {
    /// One session, or all of its key that expire no later.
    package struct Entry: Hashable, Sendable {
        /// The number that stands for all sessions of a key.
        package static let allSessions: UInt64 = 0

        package let accessKey: String
        package let session: UInt64
        /// When the session expires, in seconds since 1970.
        package let expiry: UInt64

        package init(accessKey: String, session: UInt64, expiry: UInt64) {
            self.accessKey = accessKey
            self.session = session
            self.expiry = expiry
        }
    }

    /// Entries of one access key, so that no user can displace the entries of another one.
    package static let keyEntriesMax = 4
    /// Entries of all keys: 600 KB at most.
    package static let entriesMax = 4_096

    package private(set) var entries: [Entry] = []

    /// The record in a register; an absent value has no entries.
    package init(body: [UInt8]?) throws(RecordError) {
        if let body { self = try Self(decoding: body) }
    }

    package init() {}

    package init(from reader: inout ByteReader) throws(RecordError) {
        let version: UInt8 = try reader.read()
        guard version == 1 else { throw .unsupportedVersion(version) }
        self.entries = try reader.readList(limit: Self.entriesMax) { reader throws(RecordError) in
            Entry(
                accessKey: try reader.readString(limit: Limit.accessKeyBytes),
                session: try reader.read(),
                expiry: try reader.read()
            )
        }
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(UInt8(1))
        writer.writeList(self.entries) { writer, entry in
            writer.writeString(entry.accessKey)
            writer.write(entry.session)
            writer.write(entry.expiry)
        }
    }

    /// Whether the session has ended.
    package func contains(_ session: Entry) -> Bool {
        self.entries.contains { entry in
            entry.accessKey == session.accessKey
                && (entry.session == session.session
                    || entry.session == Entry.allSessions && session.expiry <= entry.expiry)
        }
    }

    /// Ends a session, and drops the entries that have expired at `now`, in seconds since 1970.
    ///
    /// If its key has ``keyEntriesMax`` entries, the two oldest become one that also ends the older sessions of that
    /// key. So a session that has ended never becomes valid again.
    ///
    /// - Returns: false if the record is full; the session is not added then.
    @discardableResult
    package mutating func add(_ session: Entry, at now: UInt64) -> Bool {
        self.entries.removeAll { $0.expiry < now }
        guard !self.contains(session) else { return true }
        let key = session.accessKey
        guard key.utf8.count <= Limit.accessKeyBytes else { return false }

        var own = (self.entries.filter { $0.accessKey == key } + [session]).sorted { $0.expiry < $1.expiry }
        if own.count > Self.keyEntriesMax {
            let both = Entry(accessKey: key, session: Entry.allSessions, expiry: own[1].expiry)
            own.replaceSubrange(0...1, with: [both])
        }
        let all = self.entries.filter { $0.accessKey != key } + own
        guard all.count <= Self.entriesMax else { return false }
        self.entries = all
        assert(self.contains(session), "The session has ended.")
        return true
    }
}
