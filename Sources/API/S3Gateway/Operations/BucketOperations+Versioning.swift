import HTTPServer
import NIOHTTP1
import ObjectStore
import S3Protocol
import StoreModel

extension BucketOperations {
    /// The response is empty for a bucket that never had versioning.
    func bucketVersioning(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        let bucket = try await self.bucket(request)
        let document = XMLWriter.document("VersioningConfiguration") { writer in
            switch bucket.settings.versioning {
            case .never: break
            case .enabled: writer.element("Status", "Enabled")
            case .suspended: writer.element("Status", "Suspended")
            }
        }
        return .xml(document)
    }

    func setBucketVersioning(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        let versioning = try Versioning(configuration: try await request.wholeBody(bytesMax: 64 << 10))
        try await self.withS3Errors(request.subject) { () throws(ClusterError) in
            try await self.store.set(.versioning(versioning), of: request.authorizedBucket)
        }
        return .empty(.ok)
    }

    func listObjectVersions(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        let query = try VersionsQuery(request.target)
        let page = try await self.withS3Errors(request.subject) { () throws(ClusterError) in
            try await self.store.listVersions(
                ListVersionsRequest(
                    bucket: request.authorizedBucket,
                    prefix: query.parameters.prefix,
                    delimiter: query.parameters.delimiter,
                    after: query.after,
                    limit: query.limit
                )
            )
        }
        let users = await self.credentials.users()
        let document = XMLWriter.document("ListVersionsResult") { writer in
            writer.element("Name", request.bucket.text)
            query.writeCommon(page, into: &writer)
            query.writeEntries(page, owner: users.owner, into: &writer)
        }
        return .xml(document)
    }
}

extension Versioning {
    /// Parses the body of PutBucketVersioning.
    ///
    /// MFA delete is not implemented.
    init(configuration body: [UInt8]) throws(S3Error) {
        guard !body.isEmpty else { throw S3Error(.missingRequestBody) }
        let root = try XMLNode(parsing: body)
        guard root.name == "VersioningConfiguration" else { throw S3Error(.malformedXML) }
        if root["ExcludedPrefixes"] != nil || root["ExcludeFolders"] == "true" {
            throw .notImplemented("MinIO's ExcludedPrefixes and ExcludeFolders of versioning")
        }
        switch root["MfaDelete"] {
        case nil, "Disabled": break
        case "Enabled": throw .notImplemented("MfaDelete")
        default: throw S3Error(.malformedXML)
        }
        switch root["Status"] {
        case "Enabled": self = .enabled
        case "Suspended": self = .suspended
        case nil: throw S3Error(.illegalVersioningConfiguration)
        default: throw S3Error(.malformedXML)
        }
    }
}

extension VersionName {
    /// Parses the parameter `versionId`.
    init(parameter text: String) throws(S3Error) {
        let name = "versionId"
        guard !text.isEmpty else {
            throw .invalidArgument("Version id cannot be the empty string", name, text)
        }
        guard let version = VersionName(text) else {
            throw .invalidArgument("Invalid version id specified", name, text)
        }
        self = version
    }
}

extension ResponseHeaders {
    /// Adds the version id; none in a bucket that never had versioning.
    mutating func addVersion(_ name: VersionName?) {
        if let name { self.add(name: "x-amz-version-id", value: name.description) }
    }

    /// Adds the version id of a new object, unless it is the null version: S3 omits that here, and has it in responses
    /// to copies.
    mutating func addNewVersion(_ name: VersionName?) {
        if name != .null { self.addVersion(name) }
    }

    /// Adds the version id of a copy's source, unless it is the null version.
    mutating func addSourceVersion(_ name: VersionName?) {
        guard let name, name != .null else { return }
        self.add(name: "x-amz-copy-source-version-id", value: name.description)
    }
}

/// The parameters of ListObjectVersions.
private struct VersionsQuery {
    let parameters: ListParameters
    let keyMarker: String
    let versionMarker: String
    let after: ListVersionsRequest.Marker?
    let limit: Int

    init(_ target: RequestTarget) throws(S3Error) {
        self.parameters = try ListParameters(target)
        self.limit = try target.maxKeys()
        self.keyMarker = target["key-marker"] ?? ""
        self.versionMarker = target["version-id-marker"] ?? ""
        guard !self.keyMarker.isEmpty else {
            guard self.versionMarker.isEmpty else {
                throw .invalidArgument(
                    "A version-id marker cannot be specified without a key marker.",
                    "version-id-marker",
                    self.versionMarker
                )
            }
            self.after = nil
            return
        }
        let version = VersionMarker(self.versionMarker)
        guard version != nil || self.versionMarker.isEmpty else {
            throw .invalidArgument("Invalid version id specified", "version-id-marker", self.versionMarker)
        }
        let marker = Array(self.keyMarker.utf8)
        let start = self.parameters.start(marker)
        self.after = .init(start, version: start == marker ? version : nil)
    }

    func writeCommon(_ page: VersionPage, into writer: inout XMLWriter) {
        writer.element("Prefix", self.parameters.shown(self.parameters.prefix))
        writer.element("KeyMarker", self.parameters.shown(Array(self.keyMarker.utf8)))
        writer.element("VersionIdMarker", self.versionMarker)
        if let next = page.next {
            let key = self.parameters.marker(after: next.name)
            writer.element("NextKeyMarker", self.parameters.shown(key))
            writer.element("NextVersionIdMarker", ifPresent: Self.version(next, page: page)?.description)
        }
        writer.element("MaxKeys", String(self.limit))
        writer.element("Delimiter", ifPresent: self.parameters.delimiter.map(self.parameters.shown))
        writer.element("EncodingType", ifPresent: self.parameters.names.type)
        writer.element("IsTruncated", page.next == nil ? "false" : "true")
    }

    /// The version after which the next page begins; nil after a common prefix.
    ///
    /// It is the last of this page, also if it is the last of its key, since clients pass the marker on unchanged.
    private static func version(_ next: ListVersionsRequest.Marker, page: VersionPage) -> VersionMarker? {
        guard next.version == nil, case .version(let last)? = page.entries.last, last.key.bytes == next.name else {
            return next.version
        }
        return VersionMarker(after: last.name, modified: last.modified, older: nil)
    }

    /// Versions and delete markers in the order of the page, then the common prefixes.
    ///
    /// `owner` returns the user with an id of stored records.
    func writeEntries(_ page: VersionPage, owner: (String) -> S3User, into writer: inout XMLWriter) {
        for case .version(let version) in page.entries {
            writer.element(version.isMarker ? "DeleteMarker" : "Version") { writer in
                writer.element("Key", self.parameters.shown(version.key.bytes))
                writer.element("VersionId", version.name.description)
                writer.element("IsLatest", version.isLatest ? "true" : "false")
                writer.element("LastModified") {
                    $0.time(version.lastModified.calendarTime, milliseconds: version.listedMilliseconds)
                }
                if !version.isMarker { Self.write(version, into: &writer) }
                writer.owner(owner(version.owner))
                if !version.isMarker {
                    writer.element("StorageClass", version.storageClass.rawValue)
                }
            }
        }
        for case .commonPrefix(let prefix) in page.entries {
            writer.element("CommonPrefixes") {
                $0.element("Prefix", self.parameters.shown(prefix))
            }
        }
    }

    private static func write(_ version: ListedVersion, into writer: inout XMLWriter) {
        writer.element("ETag", "\"\(version.etag)\"")
        writer.checksumNames(version.checksums)
        writer.element("Size", String(version.size))
    }
}
