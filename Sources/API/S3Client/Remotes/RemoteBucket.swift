import Encryption
package import ObjectStore
package import S3Protocol
package import StoreModel

/// One bucket of another store, read over S3.
package struct RemoteBucket: RemoteStore {
    /// The most concurrent requests that ask for the sizes of one object's parts.
    private static let parallelParts = 8

    package let name: String
    package let client: S3Client

    package init(_ name: String, client: S3Client) {
        self.name = name
        self.client = client
    }

    package func describe(_ key: ObjectKey, version: String?, copy: Version?) async throws(RemoteError) -> RemoteObject?
    {
        try await self.head(Place(bucket: self, key: key, version: version), copy: copy, needsGet: { _ in false })
    }

    /// Like ``describe(_:version:copy:)``, but also throws if the content is in an archive, which only a GET shows.
    package func inspect(_ key: ObjectKey, version: String?) async throws(RemoteError) -> RemoteObject? {
        try await self.head(Place(bucket: self, key: key, version: version), copy: nil) { headers in
            ["GLACIER", "DEEP_ARCHIVE"].contains(headers.first("x-amz-storage-class"))
                || headers.first("x-amz-archive-status") != nil
        }
    }

    private func head(
        _ place: Place,
        copy: Version?,
        needsGet: ([HeaderField]) -> Bool
    ) async throws(RemoteError) -> RemoteObject? {
        var response = try await place.send(.head)
        // A failed HEAD is repeated as a GET: only the error's body tells a missing key from a missing bucket or a
        // proxy's 404.
        if (400..<500).contains(response.status) || needsGet(response.headers) { response = try await place.send(.get) }
        return try await self.object(in: response, at: place, copy: copy)
    }

    package func open(_ key: ObjectKey, version: String?) async throws(RemoteError) -> (any RemoteContent)? {
        let place = Place(bucket: self, key: key, version: version)
        let response = try await place.send(.get)
        guard let object = try await self.object(in: response, at: place, copy: nil) else { return nil }
        return RemoteDownload(
            of: object,
            at: place,
            partSizes: try await self.partSizes(of: object, at: place),
            from: response
        )
    }

    package func read(_ range: Range<UInt64>, of object: RemoteObject, at key: ObjectKey) -> any BodySource {
        RemoteRange(range, of: object, at: Place(bucket: self, key: key, version: nil))
    }

    package func partSizes(of object: RemoteObject, at key: ObjectKey) async throws(RemoteError) -> [UInt64] {
        try await self.partSizes(of: object, at: Place(bucket: self, key: key, version: nil))
    }

    /// The address of one version of an object in the other store's bucket.
    package struct Place: Sendable {
        let bucket: RemoteBucket
        let key: ObjectKey
        let version: String?

        package init(bucket: RemoteBucket, key: ObjectKey, version: String?) {
            self.bucket = bucket
            self.key = key
            self.version = version
        }

        package func send(
            _ method: S3Request.Method,
            query: [(String, String?)] = [],
            headers: [HeaderField] = [HeaderField("x-amz-checksum-mode", "ENABLED")]
        ) async throws(RemoteError) -> S3Stream {
            try await self.bucket.client.request(
                method,
                self.bucket.name,
                self.key,
                query: query + [("versionId", self.version)],
                headers: headers
            )
        }
    }

    private func object(
        in response: S3Stream,
        at place: Place,
        copy: Version?
    ) async throws(RemoteError) -> RemoteObject? {
        guard response.status == 200 else {
            let refusal = await response.failure()
            if refusal.isForName { return nil }
            guard refusal.status == 404, ["NoSuchKey", "NoSuchVersion"].contains(refusal.code) else {
                throw refusal.error
            }
            return nil
        }
        var object = try RemoteObject(response.headers)
        guard place.version ?? object.versionID == object.versionID else {
            throw RemoteError(.sourceInvalid, "it has returned another version")
        }
        // If the access key may not read object locks, a store omits the lock headers without an error. So when our
        // copy has a retention or legal hold that the response lacks, the lock is requested explicitly. A 403 or a
        // transient error then fails the call, so that a hidden lock is not mistaken for a removed one.
        let lock = object.attributes.lock
        for (subresource, isGone) in [
            ("retention", lock.retention == nil && copy?.lock.retention != nil),
            ("legal-hold", lock.legalHold == nil && copy?.lock.legalHold == true),
        ] where isGone {
            let answer = try await place.send(.get, query: [(subresource, "")], headers: [])
            if answer.status == 403 || answer.isTransientError {
                throw await answer.failure().error
            }
        }
        guard copy?.tags.isEmpty == false || response.headers.first("x-amz-tagging-count") ?? "0" != "0" else {
            return object
        }
        let document = try await place.send(.get, query: [("tagging", "")], headers: []).content(bytesMax: 64 << 10)
        do throws(S3Error) {
            object.attributes.tags = try TagSet.read(document: document, of: .object)
        } catch {
            throw RemoteError(error.code == .malformedXML ? .sourceInvalid : .unsupportedMetadata, error.message)
        }
        return object
    }

    /// Asks the store for the sizes of an object's parts, in bytes.
    ///
    /// - Returns: an empty array if the store does not report sizes that add up to the object's size.
    private func partSizes(of object: RemoteObject, at place: Place) async throws(RemoteError) -> [UInt64] {
        guard let count = object.partCount, object.size > 0 else { return [] }
        func fit(_ sizes: [UInt64]) -> Bool {
            sizes.count == count && sizes.allSatisfy { $0 <= Limit.partBytesMax } && sizes.reduce(0, +) == object.size
        }
        let requested = count == 1 ? [object.size] : try await self.requestSizes(ofParts: count, at: place)
        if fit(requested) { return requested }

        // The HEAD requests ask for consecutive part numbers, so they miss parts if the numbers have gaps. As a
        // fallback the sizes are requested with GetObjectAttributes, for which MinIO lists them unless the object is
        // compressed or encrypted.
        let response = try await place.send(
            .get,
            query: [("attributes", "")],
            headers: [HeaderField("x-amz-object-attributes", "ObjectParts")]
        )
        let attributes = try? await response.document(named: "GetObjectAttributesResponse")
        let listed = (attributes?.all("ObjectParts").first?.all("Part") ?? []).compactMap {
            UInt64($0["Size"] ?? "")
        }
        return fit(listed) ? listed : []
    }

    /// Asks the store for the size of each part of a multipart object, with one HEAD request per part.
    ///
    /// The result is empty if the store refuses one of the requests or omits a size.
    private func requestSizes(ofParts count: Int, at place: Place) async throws(RemoteError) -> [UInt64] {
        var sizes: [UInt64] = []
        while sizes.count < count {
            let numbers = sizes.count + 1...min(count, sizes.count + Self.parallelParts)
            let responses = await withTaskGroup(of: (Int, S3Stream?).self) { group in
                for number in numbers {
                    group.addTask {
                        (number, try? await place.send(.head, query: [("partNumber", "\(number)")], headers: []))
                    }
                }
                return await group.reduce(into: [Int: S3Stream]()) { $0[$1.0] = $1.1 }
            }
            for number in numbers {
                guard let response = responses[number], !response.isTransientError else {
                    throw RemoteError(.sourceUnavailable, "it does not answer for part \(number)")
                }
                guard response.status < 300, let size = UInt64(response.headers.first("content-length") ?? "") else {
                    return []
                }
                sizes.append(size)
            }
        }
        return sizes
    }
}

extension RemoteObject {
    /// Reads an object's attributes from the headers of a GET or HEAD response, by the rules that apply to the headers
    /// of a PUT.
    package init(_ headers: [HeaderField]) throws(RemoteError) {
        var budget = TextBudget(of: "the headers", bytesMax: TextBudget.headBytes)
        for header in headers where !header.value.isASCII {
            guard (try? budget.charge(header.value, ofField: header.name)) != nil else {
                throw RemoteError(.unsupportedMetadata, "\(header.name) is too long")
            }
        }
        guard let size = UInt64(headers.first("content-length") ?? ""), size <= Limit.assembledBytes,
            let time = CalendarTime(httpDate: headers.first("last-modified") ?? "")
        else { throw RemoteError(.sourceInvalid, "the object has no valid length or time") }
        self.init(etag: Self.etag(in: headers.first("etag")), size: size, modified: HybridTime(time))
        self.versionID = headers.first("x-amz-version-id") ?? RemoteVersion.nullID
        guard RemoteVersion.isID(self.versionID) else {
            throw RemoteError(.sourceInvalid, "the version's id is not valid")
        }
        self.attributes.storageClass = headers.first("x-amz-storage-class").flatMap(StorageClass.init) ?? .standard
        // If the response has several checksums, the first checksum is used.
        if let found = headers.lazy.filter({ $0.prefix == .amazon }).compactMap({
            try? ExpectedChecksum([$0])
        }).first, found.parts ?? 0 <= Limit.parts {
            self.checksum = Checksum(
                algorithm: found.checksum.algorithm,
                value: found.checksum.value,
                parts: UInt16(found.parts ?? 0)
            )
        }
        if let algorithm = headers.first(EncryptionHeaders.algorithm) {
            self.encryption = EncryptionRequest(algorithm: algorithm, keyID: headers.first(EncryptionHeaders.keyID))
        }
        guard headers.first("x-amz-missing-meta") ?? "0" == "0" else {
            throw RemoteError(.unsupportedMetadata, "the source cannot return all its metadata")
        }
        do throws(S3Error) {
            self.attributes.metadata = try MetadataHeaders.read(headers)
            // A retention that has already expired is imported unchanged. MinIO reports a removed retention as empty
            // headers.
            self.attributes.lock = try LockHeaders.read(
                headers.filter { !$0.value.isEmpty },
                at: CalendarTime(seconds: 0)
            )
        } catch { throw RemoteError(.unsupportedMetadata, error.message) }
        // Amazon's event hold lasts until it is released, as a legal hold does; the date beside it keeps moving.
        if headers.first("x-amz-object-lock-event-hold")?.uppercased() == "ON" { self.attributes.lock.legalHold = true }
    }
}

extension RemoteVersion {
    /// Whether a text is a valid version id.
    ///
    /// Source: S3 User Guide, "How S3 Versioning works".
    static func isID(_ text: String) -> Bool {
        (1...1_024).contains(text.utf8.count) && text.isASCII
    }
}

extension HybridTime {
    /// Converts a calendar time.
    ///
    /// A time before 1970 becomes the beginning of 1970.
    init(_ time: CalendarTime, milliseconds: UInt64 = 0) {
        self.init(microseconds: (UInt64(clamping: time.seconds) * 1_000 + milliseconds) * 1_000)
    }
}

extension EncryptionRequest {
    /// Chooses our encryption for an object that another store has encrypted.
    ///
    /// For an unknown algorithm or an invalid key id the default key is chosen, so that the object is never stored
    /// unencrypted.
    fileprivate init(algorithm: String, keyID: String?) {
        if algorithm == "AES256", keyID?.isEmpty ?? true {
            self = .managed
        } else if algorithm == "aws:kms", let key = try? EncryptionHeaders.namedKey(keyID) {
            self = .named(key.name, label: key.label)
        } else {
            self = .named(KeyVersion.defaultName)
        }
    }
}
