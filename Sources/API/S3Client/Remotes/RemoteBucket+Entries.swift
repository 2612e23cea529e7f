package import ObjectStore
import S3Protocol
package import StoreModel

/// Lists the source for a client's list request during a live import.
///
/// Such a list may begin at any key and have a delimiter.
extension RemoteBucket {
    /// The limit on the pages that one list query requests from the other store.
    ///
    /// It keeps a store that returns empty but truncated pages again and again from making the listing run for ever.
    private static let emptyPagesMax = 100
    /// The smallest `max-keys` that is sent to the source for a section of a listing, even if the client has asked for
    /// fewer keys.
    ///
    /// MinIO internally reads only one sixteenth more keys than requested, and then discards those that precede the
    /// marker. With a small limit, too few keys would remain, and the listing would miss keys.
    private static let requestedKeysMin = 100
    private static let slash = [UInt8(ascii: "/")]

    package func find(_ key: ObjectKey) async throws(RemoteError) -> RemoteObject? {
        if key.mayBeNormalized, try await self.entry(of: key) == nil { return nil }
        return try await self.describe(key, version: nil, copy: nil)
    }

    package func entry(of key: ObjectKey) async throws(RemoteError) -> RemoteObject? {
        var query = RemoteQuery(includesVersions: false)
        query.prefix = key
        // If the store might normalize the key to another name, the request asks for two keys instead of one. With a
        // limit of one, MinIO opens the object directly and echoes the requested name, even if the stored name differs.
        // With a limit of two, it reads the folder and reports the stored name.
        query.limit = key.mayBeNormalized ? 2 : 1
        var found: RemoteObject?
        try await self.visitPages(of: query, hasFolders: false) { page, _ in
            found = page.first { $0.name == key.bytes }?.object
            return page.isEmpty
        }
        return found
    }

    package func entries(of request: ListRequest) async throws(RemoteError) -> RemoteListing {
        var listing = RemoteListing()
        let isAfterGroup = request.after != nil && request.after.flatMap(request.group) == request.after
        // No key has the byte 0xFF, so this marker follows all keys of the common prefix.
        let marker = request.after.map { isAfterGroup ? $0 + [0xFF] : $0 }
        for section in ListSection.sections(after: marker, prefix: request.prefix) {
            if listing.entries.count >= request.limit { listing.isTruncated = true }
            if listing.isTruncated { break }
            switch section {
            case .key(let name):
                guard let key = ObjectKey(name), let object = try await self.entry(of: key) else { continue }
                listing.append(name, object: object, for: request)
            case .keys(let prefix, let after):
                guard after != prefix + [0xFF], prefix.isEmpty || ObjectKey(prefix) != nil else { continue }
                var query = RemoteQuery(includesVersions: false)
                query.prefix = ObjectKey(prefix)
                query.after = after.flatMap(ObjectKey.init(notAfter:))
                query.limit = max(request.limit, Self.requestedKeysMin)
                try await self.append(query, to: &listing, for: request)
            }
        }
        return listing
    }

    private func append(
        _ query: RemoteQuery,
        to listing: inout RemoteListing,
        for request: ListRequest
    ) async throws(RemoteError) {
        // Stores handle delimiters other than `/` wrongly. For those the request has no delimiter, and this function
        // groups the keys itself.
        try await self.visitPages(of: query, hasFolders: request.delimiter == Self.slash) { page, isTruncated in
            for (name, object) in page { listing.append(name, object: object, for: request) }
            listing.isTruncated = isTruncated
            return listing.entries.isEmpty
        }
    }

    /// Passes the names of each page to `visit`, in order, until `visit` returns false.
    private func visitPages(
        of query: RemoteQuery,
        hasFolders: Bool,
        _ visit: (_ page: [ListDocument.Name], _ isTruncated: Bool) -> Bool
    ) async throws(RemoteError) {
        let prefix = query.prefix?.bytes ?? []
        var query = query
        var token: String?
        for _ in 0..<Self.emptyPagesMax {
            let page: ListDocument
            do throws(RemoteError) {
                page = try await self.objectPage(of: query, token: token, hasFolders: hasFolders)
            } catch {
                guard error.problem == .notAtSource, token == nil else { throw error }
                // MinIO refuses a prefix or marker such as `a/.`, although keys such as `a/.b` may exist. So the
                // request is repeated for the enclosing folder (`a/`) without a marker, and the results are filtered by
                // the original prefix below.
                let folder = ObjectKey(Array(prefix.reversed().drop { [$0] != Self.slash }.reversed()))
                guard query.after != nil || query.prefix != folder else { return }
                query = RemoteQuery(includesVersions: false)
                query.prefix = folder
                continue
            }
            let names = try page.orderedNames(for: query)
            let isPast = names.last.map { prefix.lexicographicallyPrecedes($0.name.prefix(prefix.count)) } ?? false
            token = isPast ? nil : page.token
            guard visit(names.filter { $0.name.starts(with: prefix) }, token != nil), token != nil else { return }
        }
        throw RemoteError(.sourceInvalid, "its list does not advance")
    }

    /// Whether the store lists its keys in byte order, which merging its lists with ours requires.
    ///
    /// The answer rests on the server's name and on its first page.
    package func listsInOrder() async throws(RemoteError) -> Bool {
        let response = try await self.client.request(.head, self.name)
        // SeaweedFS lists `a/` before `a.txt`. It is recognized by name, because the first page of most buckets would
        // not reveal that order.
        if response.headers.first("server")?.hasPrefix("SeaweedFS") == true { return false }
        return try await self.list(RemoteQuery(includesVersions: false), from: nil).isInOrder
    }
}

extension ListDocument {
    /// A key with its object, or a common prefix.
    typealias Name = (name: [UInt8], object: RemoteObject?)

    /// Returns the keys and common prefixes together, in byte order.
    ///
    /// - Throws: an error unless the store has sent the names in that order, and all of them follow the query's marker.
    func orderedNames(for query: RemoteQuery) throws(RemoteError) -> [Name] {
        let keys = self.entries.map(\.name)
        for names in [keys, self.folders] {
            guard
                zip([query.after?.bytes ?? []] + names, names).allSatisfy({
                    $0.lexicographicallyPrecedes($1)
                })
            else {
                throw RemoteError(.sourceInvalid, "it does not list its keys in order")
            }
        }
        guard (keys + self.folders).allSatisfy({ ObjectKey($0) != nil }),
            self.folders.allSatisfy({ $0.last == UInt8(ascii: "/") && $0 != query.prefix?.bytes })
        else { throw RemoteError(.sourceInvalid, "its list has a name that is not valid here") }
        let objects: [Name] = self.entries.map {
            ($0.name, RemoteObject(etag: $0.etag, size: $0.version.size, modified: $0.version.modified))
        }
        return (objects + self.folders.map { ($0, nil) }).sorted {
            $0.name.lexicographicallyPrecedes($1.name)
        }
    }
}

extension ObjectKey {
    /// Whether a store or its proxy may normalize the key as a path, and so return the object of another key.
    ///
    /// Our policies and deletions apply to exact names, so such a key is fetched only if the source lists exactly that
    /// name. For example, MinIO stores `a/` under the name `a__XLDIR__`.
    fileprivate var mayBeNormalized: Bool {
        let parts = self.bytes.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
        return parts.contains { $0.allSatisfy { $0 == UInt8(ascii: ".") } }
            || ["\\", "\0", "__XLDIR__"].contains { self.bytes.firstRange(of: $0.utf8) != nil }
    }

    /// Converts the position after which a listing begins (`marker`), which may be arbitrary bytes, into a valid object
    /// key that can be sent to another store.
    ///
    /// The key never sorts after `marker`, so the listing skips nothing. The result is nil if no valid key remains; the
    /// listing then has to begin at the start.
    fileprivate init?(notAfter marker: [UInt8]) {
        let bytes = marker.last == 0xFF ? marker.dropLast() + "\u{10FFFF}".utf8 : marker
        let text = String(decoding: bytes.prefix(Limit.keyBytes), as: UTF8.self)
        let isValid = text.utf8.elementsEqual(bytes)
        self.init(isValid ? text : String(text.unicodeScalars.prefix { $0 != "\u{FFFD}" }))
    }
}
