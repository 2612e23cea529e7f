package import ObjectStore
import S3Protocol
import StoreModel

/// Lists the source for import runs.
///
/// These lists have no delimiter, and use the store's own continuation tokens where those are safe.
extension RemoteBucket {
    package func list(_ query: RemoteQuery, from cursor: [UInt8]?) async throws(RemoteError) -> RemotePage {
        guard var position = try? cursor.map(ListCursor.init(decoding:)) ?? ListCursor() else {
            throw RemoteError(.sourceInvalid, "the position in its list is not valid")
        }
        let (keys, token) =
            if position.isOfMinIO, let key = position.token.flatMap({ Self.key(inTokenOfMinIO: $0, for: query) }) {
                try await self.keys(query, after: key, position: &position)
            } else { try await self.keys(query, token: position.token) }
        guard let token else { return RemotePage(keys: keys, next: nil) }
        // The store is recognized as MinIO only if the text before `cacheTag` in the token is exactly the last key of
        // the page. Finding `cacheTag` alone is not enough, because another store's token may contain a key whose name
        // includes that text.
        if let last = keys.last, Self.key(inTokenOfMinIO: token, for: query) == last.key.bytes {
            position.isOfMinIO = true
        }
        try position.advance(to: token, isEmpty: keys.isEmpty)
        return RemotePage(keys: keys, next: position.encoded)
    }

    /// The tag in MinIO's continuation tokens.
    ///
    /// A token is the last key of the page, then this tag, then the name of a cached list.
    private static let cacheTag = Array("[minio_cache:".utf8)

    private static func key(inTokenOfMinIO token: String, for query: RemoteQuery) -> [UInt8]? {
        let bytes = query.includesVersions ? Array(token.utf8) : Base64.bytes(token) ?? []
        return bytes.ranges(of: Self.cacheTag).last.map { Array(bytes[..<$0.lowerBound]) }
    }

    /// Fetches the page that follows `key` from a MinIO server.
    ///
    /// MinIO's continuation token refers to a listing that MinIO has cached. Once that cache has expired, MinIO treats
    /// the token as a plain start marker, and may then silently omit keys. This function therefore splits the rest of
    /// the listing into requests whose markers MinIO handles correctly; see `ListSection`.
    ///
    /// The returned page has at most twice as many keys as the query's limit.
    private func keys(
        _ query: RemoteQuery,
        after key: [UInt8],
        position: inout ListCursor
    ) async throws(RemoteError) -> ([RemoteKey], next: String?) {
        var found: [RemoteKey] = []
        for section in ListSection.sections(after: key, prefix: []) {
            var part = query
            switch section {
            case .key(let name):
                part.prefix = ObjectKey(name)
                part.after = nil
                part.isForOneKey = true
                part.limit = 2
                found += try await self.keys(part, token: nil).0.filter { $0.key.bytes == name }
            case .keys(let prefix, let after):
                part.prefix = ObjectKey(prefix)
                part.after = after.flatMap { ObjectKey($0) }
                // MinIO's token is reused only if this request continues the previous one, with the same prefix and
                // without versions. In that case the token cannot make MinIO omit keys, and it saves MinIO from reading
                // the folder again.
                let isSameList = after == key && prefix.count == position.prefixBytes && !query.includesVersions
                let (keys, next) = try await self.keys(part, token: isSameList ? position.token : nil)
                found += keys
                guard let next else { break }
                guard Self.key(inTokenOfMinIO: next, for: query) != nil else {
                    throw RemoteError(.sourceInvalid, "its tokens have changed their form")
                }
                position.prefixBytes = UInt32(prefix.count)
                return (found, next)
            }
            guard found.count >= query.limit, let last = found.last?.key else { continue }
            position.prefixBytes = .max
            let marker = last.bytes + Self.cacheTag
            return (found, query.includesVersions ? String(decoding: marker, as: UTF8.self) : Base64.text(marker))
        }
        return (found, nil)
    }

    private func keys(_ query: RemoteQuery, token: String?) async throws(RemoteError) -> ([RemoteKey], next: String?) {
        if query.includesVersions {
            return try await self.versions(query, after: token ?? query.after?.description)
        }
        let page = try await self.objectPage(of: query, token: token, hasFolders: false)
        return (Self.keys(of: page.entries), page.token)
    }

    /// Sends one ListObjectsV2; `hasFolders` gives it the delimiter `/`.
    func objectPage(of query: RemoteQuery, token: String?, hasFolders: Bool) async throws(RemoteError) -> ListDocument {
        try await self.page(
            named: "ListBucketResult",
            of: query,
            parameters: [
                ("list-type", "2"), ("continuation-token", token),
                ("start-after", token == nil ? query.after?.description : nil),
            ],
            hasFolders: hasFolders
        )
    }

    /// Lists keys, each with all its versions.
    ///
    /// The next page begins after the last of these keys.
    private func versions(
        _ query: RemoteQuery,
        after marker: String?
    ) async throws(RemoteError) -> ([RemoteKey], next: String?) {
        var page = try await self.page(
            named: "ListVersionsResult",
            of: query,
            parameters: [("versions", ""), ("key-marker", marker)]
        )
        var entries = page.entries
        guard page.isTruncated else { return (Self.keys(of: entries), nil) }
        guard let last = page.lastName else { return ([], try page.nextKey) }
        guard !query.isForOneKey || query.prefix?.bytes == last else {
            return (Self.keys(of: entries.filter { $0.name != last }), nil)
        }

        // The last key may have further versions on the following pages.
        var rest = query
        rest.limit = 100
        let isOfMinIO = try page.nextKey.utf8.starts(with: last + Self.cacheTag)
        // For MinIO, the requests for the remaining versions use the last key as their prefix. Without a prefix, MinIO
        // would begin to build a cached listing of the whole rest of the bucket.
        if isOfMinIO { rest.prefix = ObjectKey(last) }
        var count = 0
        while page.isTruncated, page.lastName == last, count < query.versionsMax {
            page = try await self.page(
                named: "ListVersionsResult",
                of: rest,
                parameters: [
                    ("versions", ""), ("key-marker", try page.nextKey),
                    ("version-id-marker", page.document["NextVersionIdMarker"]),
                ]
            )
            let further = page.entries.filter { $0.name == last }
            entries += further
            count += max(100, further.count)
            rest.limit = Limit.listEntries
        }
        if page.entries.isEmpty, !isOfMinIO {
            // The page is empty, but the key may have further versions: OpenStack Swift 2.30 returns nothing when a
            // request has a version marker. So the key's versions are listed again from their start, with the key as
            // the prefix and without a marker.
            rest.prefix = ObjectKey(last)
            page = try await self.page(named: "ListVersionsResult", of: rest, parameters: [("versions", "")])
            entries += page.entries.filter { $0.name == last }
            if page.isTruncated, page.lastName == last { count = query.versionsMax }
        }
        var keys = Self.keys(of: entries)
        if count >= query.versionsMax, let index = keys.firstIndex(where: { $0.key.bytes == last }) {
            keys[index].problem = .tooManyVersions
        }
        return (keys, String(decoding: last + (isOfMinIO ? Self.cacheTag : []), as: UTF8.self))
    }

    private func page(
        named root: String,
        of query: RemoteQuery,
        parameters: [(String, String?)],
        hasFolders: Bool = false
    ) async throws(RemoteError) -> ListDocument {
        let common = [
            ("encoding-type", "url"), ("max-keys", "\(query.limit)"), ("prefix", query.prefix?.description),
            ("delimiter", hasFolders ? "/" : nil),
        ]
        let response = try await self.client.request(.get, self.name, query: parameters + common)
        let page = try ListDocument(try await response.document(named: root))
        guard hasFolders || page.folders.isEmpty else { throw ListDocument.invalid }
        guard !query.includesVersions || page.entries.count <= 2 * Limit.listEntries else {
            throw RemoteError(.sourceInvalid, "its list has too many entries")
        }
        return page
    }

    /// Groups the entries by their keys.
    ///
    /// The keys keep the order in which they first occur.
    static func keys(of entries: [ListDocument.Entry]) -> [RemoteKey] {
        var groups = Dictionary(grouping: entries, by: \.name)
        return entries.compactMap { entry in
            guard let group = groups.removeValue(forKey: entry.name) else { return nil }
            var ids: Set<String?> = []
            let newestFirst = (group.filter(\.isLatest) + group).map(\.version).filter {
                ids.insert($0.id).inserted
            }
            if let key = ObjectKey(entry.name) {
                return RemoteKey(key, versions: newestFirst.reversed())
            }
            var shortened = ObjectKey(String(decoding: entry.name.prefix(256), as: UTF8.self) + "...").map {
                RemoteKey($0, versions: newestFirst)
            }
            shortened?.problem = entry.name.count > Limit.keyBytes ? .keyTooLong : .sourceInvalid
            return shortened
        }
    }
}

/// One answer to ListObjectsV2 or ListObjectVersions.
struct ListDocument {
    struct Entry {
        let name: [UInt8]
        let version: RemoteVersion
        let isLatest: Bool
        var etag: String?
    }

    fileprivate static let invalid = RemoteError(.sourceInvalid, "its list is not valid")

    let document: XMLNode
    let isTruncated: Bool
    private let isEncoded: Bool
    /// The listed versions.
    ///
    /// The versions of each key are in order, newest first.
    private(set) var entries: [Entry] = []
    /// The common prefixes.
    private(set) var folders: [[UInt8]] = []

    init(_ document: XMLNode) throws(RemoteError) {
        guard let isTruncated = Bool(document["IsTruncated"] ?? "") else { throw Self.invalid }
        self.document = document
        self.isTruncated = isTruncated
        self.isEncoded = document["EncodingType"] == "url"
        for node in document.children where ["Contents", "Version", "DeleteMarker"].contains(node.name) {
            self.entries.append(try self.entry(node))
        }
        for node in document.all("CommonPrefixes") {
            self.folders.append(try self.name(node["Prefix"]))
        }
        // Some stores list all versions first and all delete markers afterwards, instead of interleaving them. If the
        // page consists of two such runs, they are merged by key and, within a key, by modification time, newest first.
        let kinds = self.entries.map(\.version.isMarker)
        if zip(kinds, kinds.dropFirst()).count(where: { $0 != $1 }) == 1 { self.mergeMarkers() }
    }

    private mutating func mergeMarkers() {
        var first = self.entries.prefix { $0.version.isMarker == self.entries[0].version.isMarker }
        var second = self.entries[first.endIndex...]
        self.entries = []
        while let left = first.first, let right = second.first {
            let isRightNext =
                left.name == right.name
                ? right.version.modified > left.version.modified : right.name.lexicographicallyPrecedes(left.name)
            self.entries.append(isRightNext ? second.removeFirst() : first.removeFirst())
        }
        self.entries += first + second
    }

    /// The key at which this page of versions ends: the entry that `NextKeyMarker` names, or else the last entry.
    ///
    /// The marker itself is not returned, because MinIO appends the name of its listing cache to it, so it may not be a
    /// real key.
    var lastName: [UInt8]? {
        let marker = try? self.name(self.document["NextKeyMarker"])
        return (self.entries.last { $0.name == marker } ?? self.entries.last)?.name
    }

    /// The token of the next page of objects; nil after the last one.
    var token: String? { self.isTruncated ? self.document["NextContinuationToken"] ?? "" : nil }

    var nextKey: String {
        get throws(RemoteError) {
            String(decoding: try self.name(self.document["NextKeyMarker"]), as: UTF8.self)
        }
    }

    private func entry(_ node: XMLNode) throws(RemoteError) -> Entry {
        let isMarker = node.name == "DeleteMarker"
        let id = node.name == "Contents" ? nil : node["VersionId"] ?? ""
        guard let text = node["LastModified"], let time = CalendarTime(timestamp: text),
            let size = isMarker ? 0 : UInt64(node["Size"] ?? ""), size <= Limit.assembledBytes,
            id.map(RemoteVersion.isID) ?? true
        else { throw Self.invalid }
        let fraction = text.utf8.drop { $0 != UInt8(ascii: ".") }.dropFirst().prefix {
            (0x30...0x39).contains($0)
        }
        let milliseconds = (Array(fraction) + "000".utf8).prefix(3).reduce(0) {
            $0 * 10 + UInt64($1 - 0x30)
        }
        var version = RemoteVersion(id: id, size: size, modified: HybridTime(time, milliseconds: milliseconds))
        version.isMarker = isMarker
        return Entry(
            name: try self.name(node["Key"]),
            version: version,
            isLatest: node["IsLatest"] == "true",
            etag: RemoteObject.etag(in: node["ETag"])
        )
    }

    private func name(_ text: String?) throws(RemoteError) -> [UInt8] {
        guard let text,
            let name = self.isEncoded ? PercentEncoding.decode(text.utf8, plusIsSpace: true) : Array(text.utf8)
        else { throw Self.invalid }
        return name
    }
}

/// A position in a list, with what it takes to notice a list without an end.
///
///     token text? | pages u32 | empty pages u32 | landmark u64 | of MinIO u8 | prefix bytes u32
private struct ListCursor: BinaryRecord {
    /// Limits that end a list which never finishes: the pages of one list (enough for ten billion keys), and the empty
    /// pages in a row.
    private static let pagesMax: (all: UInt32, empty: UInt32) = (10_000_000, 10_000)
    private static let tokenBytesMax = ImportRun.cursorBytes - 32

    private(set) var token: String?
    var isOfMinIO = false
    /// The length in bytes of the prefix in the request for which MinIO returned `token`.
    ///
    /// The token is sent back to MinIO only in a request with the same prefix. The value is `UInt32.max` if this client
    /// has built the token itself, so that such a token is never sent as a continuation token.
    var prefixBytes: UInt32 = 0
    private var pages: UInt32 = 0
    private var emptyPages: UInt32 = 0
    /// The hash of an earlier continuation token, kept to detect a source whose listing repeats for ever.
    ///
    /// If a later token has the same hash, the listing is in a cycle. The value is replaced whenever the number of
    /// pages reaches a power of two (Brent's algorithm).
    private var landmark: UInt64 = 0

    init() {}

    mutating func advance(to token: String, isEmpty: Bool) throws(RemoteError) {
        let hash = StableHash.value(ofWords: Array(token.utf8))
        guard (1...Self.tokenBytesMax).contains(token.utf8.count), hash != self.landmark,
            self.pages < Self.pagesMax.all, self.emptyPages < Self.pagesMax.empty
        else { throw RemoteError(.sourceInvalid, "its list does not come to an end") }
        self.token = token
        self.pages += 1
        self.emptyPages = isEmpty ? self.emptyPages + 1 : 0
        if self.pages.nonzeroBitCount == 1 { self.landmark = hash }
    }

    init(from reader: inout ByteReader) throws(RecordError) {
        self.token = try reader.readOptional { reader throws(RecordError) in
            try reader.readString(limit: Self.tokenBytesMax)
        }
        self.pages = try reader.read()
        self.emptyPages = try reader.read()
        self.landmark = try reader.read()
        self.isOfMinIO = try reader.readBool()
        self.prefixBytes = try reader.read()
    }

    func encode(into writer: inout ByteWriter) {
        writer.writeOptional(self.token) { $0.writeString($1) }
        writer.write(self.pages)
        writer.write(self.emptyPages)
        writer.write(self.landmark)
        writer.write(self.isOfMinIO)
        writer.write(self.prefixBytes)
    }
}
