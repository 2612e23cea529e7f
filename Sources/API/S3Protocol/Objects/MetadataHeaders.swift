package import StoreModel

/// Converts object metadata from and to headers.
package enum MetadataHeaders {
    package static let prefix = "x-amz-meta-"
    package static let redirect = "x-amz-website-redirect-location"

    /// Parses the metadata of a new object.
    ///
    /// Values that would break a response's headers are rejected.
    package static func read(_ headers: [HeaderField]) throws(S3Error) -> ObjectMetadata {
        var metadata = ObjectMetadata()
        func value(_ name: String, isList: Bool = false) throws(S3Error) -> String? {
            guard var value = headers.first(name) else { return nil }
            if isList, headers.count(named: name) > 1 {
                // Source: RFC 9110, section 5.3.
                value = headers.filter { $0.name == name }.map(\.value).joined(separator: ",")
            }
            guard !value.isEmpty else { return nil }
            return try Self.checked(name, value, max: ObjectMetadata.headerBytes)
        }
        metadata.contentType = try value("content-type")
        metadata.cacheControl = try value("cache-control", isList: true)
        metadata.contentDisposition = try value("content-disposition")
        metadata.contentLanguage = try value("content-language", isList: true)
        metadata.expires = try value("expires")
        metadata.contentEncoding = try value("content-encoding", isList: true).flatMap(Self.withoutChunking)
        metadata.websiteRedirect = try Self.websiteRedirect(headers)
        metadata.user = try Self.user(headers)
        guard metadata.userBytes <= Limit.userMetadataBytes else {
            throw S3Error(
                .metadataTooLarge,
                nil,
                [.init("Size", String(metadata.userBytes)), .init("MaxSizeAllowed", String(Limit.userMetadataBytes))]
            )
        }
        return metadata
    }

    /// Passes each header of a response to `header`, without names that headers cannot have.
    package static func write(_ metadata: ObjectMetadata, to header: (_ name: String, _ value: String) -> Void) {
        func add(_ name: String, _ value: String?) {
            if let value { header(name, value) }
        }
        add("Content-Type", metadata.contentType ?? "binary/octet-stream")
        add("Cache-Control", metadata.cacheControl)
        add("Content-Disposition", metadata.contentDisposition)
        add("Content-Encoding", metadata.contentEncoding)
        add("Content-Language", metadata.contentLanguage)
        add("Expires", metadata.expires)
        add(Self.redirect, metadata.websiteRedirect)
        for item in metadata.user where Self.isToken(item.name) {
            header(Self.prefix + item.name, EncodedWord.encode(item.value))
        }
    }

    private static func user(_ headers: [HeaderField]) throws(S3Error) -> [ObjectMetadata.NamedValue] {
        var values: [String: String] = [:]
        for header in headers where header.name.hasPrefix(Self.prefix) {
            let value = EncodedWord.decode(try Self.checked(header.name, header.value, max: Int.max))
            let name = String(header.name.dropFirst(Self.prefix.utf8.count))
            guard Self.isToken(name) else {
                throw .invalidArgument(
                    "Invalid name of user metadata (valid: names of headers, for example letters, "
                        + "digits and hyphens).",
                    header.name,
                    header.value
                )
            }
            values[name] = values[name].map { "\($0),\(value)" } ?? value
        }
        return values.sorted { $0.key < $1.key }.map { ObjectMetadata.NamedValue(name: $0.key, value: $0.value) }
    }

    /// Whether a header can have this name.
    ///
    /// Form fields may have names that are invalid in HTTP; NIO terminates the process when given one.
    /// Source: RFC 9110, section 5.6.2.
    private static func isToken(_ name: String) -> Bool {
        !name.isEmpty
            && name.utf8.allSatisfy { byte in
                switch byte {
                case 0x30...0x39, 0x41...0x5A, 0x61...0x7A: true
                default: Self.symbols.contains(byte)
                }
            }
    }

    private static let symbols = Array("!#$%&'*+-.^_`|~".utf8)

    /// Throws unless the value has no control characters and at most `max` bytes.
    package static func checked(_ name: String, _ value: String, max: Int) throws(S3Error) -> String {
        guard value.utf8.count <= max, value.utf8.allSatisfy({ $0 >= 0x20 && $0 != 0x7F || $0 == 9 }) else {
            throw .invalidArgument(
                "Invalid header value (valid: at most \(max) bytes without control characters).",
                name,
                ""
            )
        }
        return value
    }

    /// Removes `aws-chunked`, which describes the transfer, not the object.
    ///
    /// The other codings stay as they were sent, so the value never grows.
    private static func withoutChunking(_ value: String) -> String? {
        func trimmed(_ bytes: ArraySlice<UInt8>) -> ArraySlice<UInt8> {
            var rest = bytes.drop { $0 == 0x20 || $0 == 0x09 }
            while rest.last == 0x20 || rest.last == 0x09 { rest.removeLast() }
            return rest
        }
        let codings = Array(value.utf8).split(separator: UInt8(ascii: ",")).filter {
            let coding = trimmed($0)
            return !coding.isEmpty && !coding.elementsEqual("aws-chunked".utf8)
        }
        let rest = trimmed(ArraySlice(codings.joined(separator: [UInt8(ascii: ",")])))
        assert(rest.count <= value.utf8.count, "A value that was checked does not grow.")
        return rest.isEmpty ? nil : String(decoding: rest, as: UTF8.self)
    }

    /// Parses the redirect location that a website returns for the object.
    package static func websiteRedirect(_ headers: [HeaderField]) throws(S3Error) -> String? {
        guard let value = headers.first(Self.redirect) else { return nil }
        guard ["/", "http://", "https://"].contains(where: { value.utf8.starts(with: $0.utf8) }) else {
            throw S3Error(.invalidRedirectLocation)
        }
        return try Self.checked(Self.redirect, value, max: ObjectMetadata.headerBytes)
    }
}
