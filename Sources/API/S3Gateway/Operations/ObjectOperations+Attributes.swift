import HTTPServer
import ObjectStore
import S3Protocol
import StoreModel

extension ObjectOperations {
    /// Returns the requested attributes of an object, without its content.
    ///
    /// Source: S3 API Reference, "GetObjectAttributes".
    func objectAttributes(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        let wanted = try ObjectAttribute.read(request.headers)
        let page = try PartsPage(request.headers)
        let object = try await self.openedObject(request, permission: .read)
        let summary = object.summary
        _ = try request.customerKey(toRead: summary.encryption, self.settings)
        var parts: PartList?
        // S3 lists the parts only of objects with composite checksums.
        if wanted.contains(.parts), summary.parts.isEmpty || summary.checksums.first?.type == .composite {
            parts = try await self.withS3Errors(request.subject) { () throws(ClusterError) in
                try await object.parts()
            }
        }
        var headers: ResponseHeaders = ["Last-Modified": summary.modified.calendarTime.httpDate]
        headers.addVersion(summary.name)
        let document = XMLWriter.document("GetObjectAttributesResponse") { writer in
            // In the order of the schema, not in that of the request.
            for attribute in ObjectAttribute.allCases where wanted.contains(attribute) {
                writer.attribute(attribute, of: summary, parts, page)
            }
        }
        return .xml(document, headers: headers)
    }
}

/// An attribute that GetObjectAttributes can return.
private enum ObjectAttribute: String, CaseIterable {
    case etag = "ETag"
    case checksum = "Checksum"
    case parts = "ObjectParts"
    case storageClass = "StorageClass"
    case size = "ObjectSize"

    private static let header = "x-amz-object-attributes"

    static func read(_ headers: [HeaderField]) throws(S3Error) -> Set<ObjectAttribute> {
        let names = headers.filter { $0.name == Self.header }.flatMap {
            $0.value.split(separator: ",").map { $0.filter { !$0.isWhitespace } }
        }
        guard !names.isEmpty else {
            throw S3Error(
                .invalidRequest,
                "The x-amz-object-attributes header specifying the attributes to be retrieved is "
                    + "either missing or empty"
            )
        }
        var attributes: Set<ObjectAttribute> = []
        for name in names {
            guard let attribute = Self(rawValue: name) else {
                throw .invalidArgument("Invalid attribute name specified.", Self.header, name)
            }
            attributes.insert(attribute)
        }
        return attributes
    }
}

/// The page of parts that the request selects.
private struct PartsPage {
    /// Only parts with higher numbers.
    let marker: Int
    let limit: Int

    init(_ headers: [HeaderField]) throws(S3Error) {
        let limit = "x-amz-max-parts"
        let marker = "x-amz-part-number-marker"
        let most = Limit.listEntries
        self.limit = min(most, try UploadParameters.count(limit, headers.first(limit), absent: most))
        self.marker = try UploadParameters.count(marker, headers.first(marker), absent: 0)
    }
}

extension XMLWriter {
    /// Writes `ObjectParts` if the object was uploaded in parts.
    ///
    /// As in recorded responses of S3, the parts are listed if the object has a composite checksum, and only counted
    /// otherwise.
    private mutating func parts(of summary: ObjectSummary, parts: PartList?, page: PartsPage) {
        let count = summary.parts.isEmpty ? parts?.count ?? 0 : summary.parts.parts
        guard count > 0 else { return }
        self.element("ObjectParts") { writer in
            writer.element("PartsCount", String(count))
            guard summary.checksums.first?.type == .composite, let parts, parts.hasChecksums else { return }
            let start = parts.index(after: page.marker)
            let shown = (start..<min(start + page.limit, parts.count)).map { parts[$0] }
            let last = shown.last.map { Int($0.number.value) } ?? 0
            writer.element("PartNumberMarker", String(page.marker))
            writer.element("NextPartNumberMarker", String(last))
            writer.element("MaxParts", String(page.limit))
            writer.element("IsTruncated", start + shown.count < parts.count ? "true" : "false")
            for part in shown {
                writer.element("Part") { writer in
                    writer.element("PartNumber", part.number.description)
                    writer.element("Size", String(part.size))
                    writer.values(of: part.checksum.map { [$0] } ?? [])
                }
            }
        }
    }

    /// Writes checksums without the number of parts, as S3 does only here.
    private mutating func values(of checksums: [Checksum]) {
        for checksum in checksums {
            self.element("Checksum\(checksum.algorithm.name)", Base64.text(checksum.value))
        }
    }

    fileprivate mutating func attribute(
        _ attribute: ObjectAttribute,
        of summary: ObjectSummary,
        _ parts: PartList?,
        _ page: PartsPage
    ) {
        switch attribute {
        case .etag: self.element("ETag", summary.etag)
        case .checksum:
            guard let first = summary.checksums.first else { return }
            self.element("Checksum") { writer in
                writer.values(of: summary.checksums)
                writer.element("ChecksumType", first.type.rawValue)
            }
        case .parts: self.parts(of: summary, parts: parts, page: page)
        case .storageClass: self.element("StorageClass", summary.storageClass.rawValue)
        case .size: self.element("ObjectSize", String(summary.size))
        }
    }
}
