import HTTPServer
import ObjectStore
import S3Protocol
import StoreModel

extension BucketOperations {
    /// ListObjects, version 1.
    func listObjects(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        let marker = request.target["marker"] ?? ""
        let query = try ListQuery(request, marker: marker)
        let page = try await self.page(query, request: request)
        let users = await self.credentials.users()
        let document = XMLWriter.document("ListBucketResult") { writer in
            writer.element("Name", (request.snapshot?.addressed ?? request.bucket).text)
            writer.element("Prefix", query.shown(query.parameters.prefix))
            writer.element("Marker", query.shown(Array(marker.utf8)))
            // Without a delimiter, clients continue after the last key, if there is one.
            if query.parameters.delimiter != nil || page.entries.isEmpty, let next = page.next {
                let marker = query.parameters.marker(after: next)
                writer.element("NextMarker", query.shown(marker))
            }
            query.writeCommon(page, into: &writer)
            query.writeEntries(page, owner: users.owner, into: &writer)
        }
        return .xml(document, headers: ["x-amz-bucket-region": self.settings.region])
    }

    func listObjectsV2(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        // An empty token counts as absent, as Ceph's tests expect; S3 refuses it.
        let token = request.target["continuation-token"].flatMap { $0.isEmpty ? nil : $0 }
        let start = request.target["start-after"]
        var after = start.flatMap { $0.isEmpty ? nil : Array($0.utf8) }
        if let token { after = try ContinuationToken.bytes(token) }
        let query = try ListQuery(request, after: after)
        let page = try await self.page(query, request: request)
        let isOwnerShown = request.target["fetch-owner"] == "true"
        let users = isOwnerShown ? await self.credentials.users() : nil
        let document = XMLWriter.document("ListBucketResult") { writer in
            writer.element("Name", (request.snapshot?.addressed ?? request.bucket).text)
            writer.element("Prefix", query.shown(query.parameters.prefix))
            writer.element("ContinuationToken", ifPresent: request.target["continuation-token"])
            writer.element("NextContinuationToken", ifPresent: page.next.map(ContinuationToken.text))
            writer.element("StartAfter", ifPresent: start.map { query.shown(Array($0.utf8)) })
            writer.element("KeyCount", String(page.entries.count))
            query.writeCommon(page, into: &writer)
            query.writeEntries(page, owner: users?.owner, into: &writer)
        }
        return .xml(document, headers: ["x-amz-bucket-region": self.settings.region])
    }

    private func page(_ query: ListQuery, request: GatewayRequest) async throws(S3Error) -> ListPage {
        var list = ListRequest(
            bucket: request.authorizedBucket,
            prefix: query.parameters.prefix,
            delimiter: query.parameters.delimiter,
            after: query.after,
            limit: query.limit
        )
        list.snapshot = request.snapshot?.generation
        return try await self.withS3Errors(request.subject) { () throws(ClusterError) in
            try await self.store.list(list)
        }
    }
}

extension RequestTarget {
    /// The value of `max-keys`, at most ``Limit/listEntries``.
    func maxKeys() throws(S3Error) -> Int {
        guard let text = self["max-keys"], !text.isEmpty else { return Limit.listEntries }
        guard let limit = Int32(text), limit >= 0 else {
            throw .invalidArgument("Provided max-keys not an integer or within integer range", "max-keys", text)
        }
        return min(Int(limit), Limit.listEntries)
    }
}

/// The parameters of both versions of ListObjects.
private struct ListQuery {
    let parameters: ListParameters
    private(set) var after: [UInt8]?
    let limit: Int

    init(_ request: GatewayRequest, after: [UInt8]?) throws(S3Error) {
        self.after = after
        self.limit = try request.target.maxKeys()
        self.parameters = try ListParameters(request.target)
    }

    /// Version 1, which begins after a marker; an empty marker counts as absent.
    init(_ request: GatewayRequest, marker: String) throws(S3Error) {
        try self.init(request, after: nil)
        guard !marker.isEmpty else { return }
        self.after = self.parameters.start(Array(marker.utf8))
    }

    func shown(_ name: [UInt8]) -> String { self.parameters.shown(name) }

    func writeCommon(_ page: ListPage, into writer: inout XMLWriter) {
        writer.element("MaxKeys", String(self.limit))
        writer.element("Delimiter", ifPresent: self.parameters.delimiter.map(self.shown))
        writer.element("EncodingType", ifPresent: self.parameters.names.type)
        writer.element("IsTruncated", page.next == nil ? "false" : "true")
    }

    /// `owner` returns the user with an id of stored records; nil omits owners.
    func writeEntries(_ page: ListPage, owner: ((String) -> S3User)?, into writer: inout XMLWriter) {
        let names = self.parameters.names
        writer.reserve(page.entries.count * Self.entryBytes)
        for case .object(let key, let summary) in page.entries {
            writer.markup("<Contents><Key>")
            names.write(key.bytes, into: &writer)
            writer.markup("</Key><LastModified>")
            writer.time(summary.modified.calendarTime, milliseconds: summary.listedMilliseconds)
            writer.markup("</LastModified><ETag>&quot;")
            writer.text(summary.etag)
            writer.markup("&quot;</ETag>")
            writer.checksumNames(summary.checksums)
            writer.markup("<Size>")
            writer.number(summary.size)
            writer.markup("</Size>")
            if let owner { writer.owner(owner(summary.access.owner)) }
            writer.markup("<StorageClass>")
            writer.text(summary.storageClass.rawValue)
            writer.markup("</StorageClass></Contents>")
        }
        for case .commonPrefix(let prefix) in page.entries {
            writer.markup("<CommonPrefixes><Prefix>")
            names.write(prefix, into: &writer)
            writer.markup("</Prefix></CommonPrefixes>")
        }
    }

    /// Bytes of an entry with a key of average length, approximately.
    private static let entryBytes = 410
}
