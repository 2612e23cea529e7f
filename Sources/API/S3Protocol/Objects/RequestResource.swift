package import StoreModel

/// The resource of a request, from its path and its host.
package enum RequestResource: Hashable, Sendable {
    /// The list of buckets.
    case service
    case bucket(BucketName)
    case object(BucketName, ObjectKey)

    /// Parses path-style and virtual-hosted-style requests.
    ///
    /// A host with a prefix before one of `domains` names the bucket (`photos.s3.example.com`, `photos.localhost`);
    /// with any other host, a domain itself included, the path does. If several domains match, the longest counts.
    /// `domains` are in lower case, without port.
    package init(path: [UInt8], host: String?, domains: [String] = []) throws(S3Error) {
        if let bucket = Self.bucket(in: host, domains) {
            self = try Self.resource(Self.name(bucket), key: path.dropFirst())
            return
        }
        let rest = path.dropFirst()
        guard !rest.isEmpty else {
            self = .service
            return
        }
        let slash = rest.firstIndex(of: 0x2F) ?? rest.endIndex
        let bucket = try Self.name(String(decoding: rest[..<slash], as: UTF8.self))
        self = try Self.resource(bucket, key: rest[slash...].dropFirst())
    }

    package var bucket: BucketName? {
        switch self {
        case .service: nil
        case .bucket(let name), .object(let name, _): name
        }
    }

    package var key: ObjectKey? {
        switch self {
        case .service, .bucket: nil
        case .object(_, let key): key
        }
    }

    /// Validates a key from a path or a body.
    package static func key(_ bytes: some Collection<UInt8>) throws(S3Error) -> ObjectKey {
        guard bytes.count <= Limit.keyBytes else {
            throw S3Error(
                .keyTooLong,
                nil,
                [.init("Size", String(bytes.count)), .init("MaxSizeAllowed", String(Limit.keyBytes))]
            )
        }
        guard let key = ObjectKey(Array(bytes)) else { throw S3Error(.invalidURI) }
        return key
    }

    private static func resource(_ bucket: BucketName, key: ArraySlice<UInt8>) throws(S3Error) -> RequestResource {
        key.isEmpty ? .bucket(bucket) : .object(bucket, try Self.key(key))
    }

    private static func name(_ text: String) throws(S3Error) -> BucketName {
        guard let name = BucketName(text) else {
            throw S3Error(.invalidBucketName, nil, [.init("BucketName", text)])
        }
        return name
    }

    private static func bucket(in host: String?, _ domains: [String]) -> String? {
        host?.inLowerCase.withBytes { host in
            let end = host.lastIndex { $0 == UInt8(ascii: ":") || $0 == UInt8(ascii: "]") }
            let name = end.map { host[$0] == UInt8(ascii: ":") ? host[0..<$0] : host } ?? host
            var bucketBytes: Int?
            for domain in domains where domain.withBytes({ name.hasSuffix($0) }) {
                let dot = name.count - domain.utf8.count - 1
                if dot < 0 { return nil }
                if name[dot] == UInt8(ascii: ".") { bucketBytes = min(dot, bucketBytes ?? dot) }
            }
            return bucketBytes.map { name[0..<$0].string }
        }
    }
}
