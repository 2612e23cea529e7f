import HTTPServer
import NIOHTTP1
import ObjectStore
package import S3Protocol
import StoreModel

extension ObjectOperations {
    func putObject(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        let condition = try TargetCondition(request.headers)
        let body = try request.body(bytesMax: Limit.objectBytes, checks: try BodyChecks.ofObject(request.headers))
        let offset = try request.writeOffset()
        let summary =
            if let offset {
                try await self.append(body, at: offset, condition, request)
            } else {
                try await self.put(body, condition, request)
            }
        var headers = ResponseHeaders(ofNew: summary)
        if offset != nil { headers.add(name: "x-amz-object-size", value: String(summary.size)) }
        headers.addEncryption(summary.encryption, in: self.store, for: request)
        if summary.storageClass != .standard {
            headers.add(name: "x-amz-storage-class", value: summary.storageClass.rawValue)
        }
        return .empty(.ok, headers: headers)
    }

    /// Stores the object of a PutObject or a PostObject, as its headers describe it.
    func put(
        _ body: CheckedBody,
        _ condition: TargetCondition,
        _ request: GatewayRequest
    ) async throws(S3Error) -> ObjectSummary {
        var put = PutRequest(
            name: request.object,
            attributes: try await self.accessControl.newObjectAttributes(request),
            condition: WriteCondition(condition),
            announcedBytes: body.announcedBytes,
            checksums: body.checks.checksum.map { [$0] } ?? []
        )
        put.token = request.invocationID
        if let replica = try request.replica() {
            put.replica = replica
            put.condition = replica.condition
        }
        put.encryption = try request.newEncryption(self.settings)
        request.onRenewal { [access = put.attributes.access] renewed, _ throws(S3Error) in
            try await self.accessControl.checkNewObject(renewed, stillGets: access)
        }
        var subject = request.subject
        subject.condition = condition.header
        return try await self.withS3Errors(subject) { () throws(ClusterError) in
            try await self.store.put(put, body: body)
        }
    }
}

extension StorageClass {
    /// Parses `x-amz-storage-class`; STANDARD if it is absent.
    package init(headers: [HeaderField]) throws(S3Error) {
        guard let text = headers.first("x-amz-storage-class") else {
            self = .standard
            return
        }
        guard let storageClass = StorageClass(rawValue: text) else {
            throw S3Error(.invalidStorageClass, nil, [.init("StorageClassRequested", text)])
        }
        self = storageClass
    }
}

extension ResponseHeaders {
    /// The headers that describe an object just stored.
    init(ofNew summary: ObjectSummary) {
        self.init()
        self.add(name: "ETag", value: "\"\(summary.etag)\"")
        self.addNewVersion(summary.name)
        self.addExpiry(summary.expiry)
        self.addChecksums(summary.checksums)
    }

    /// Adds checksums, and their type unless they belong to a part of an upload.
    mutating func addChecksums(_ checksums: [Checksum], withType: Bool = true) {
        for checksum in checksums {
            self.add(name: BodyChecks.prefix + checksum.algorithm.headerSuffix, value: checksum.text)
        }
        if withType, let type = checksums.first?.type {
            self.add(name: ChecksumType.header, value: type.rawValue)
        }
    }
}
