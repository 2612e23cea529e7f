/// Metadata that the client sets with an object and gets back with it.
package struct ObjectMetadata: Hashable, Sendable, BinaryRecord {
    /// Longest header value that a request may set, in bytes.
    package static let headerBytes = 4 << 10
    /// Longest stored header value, in bytes.
    ///
    /// Release 0.2.0 put a space behind each comma of `Content-Encoding` after its check.
    static let storedHeaderBytes = headerBytes + headerBytes / 2
    /// Number of stored headers.
    static let headers = Header.allCases.count

    /// The stored headers, in the order of the binary form.
    private enum Header: CaseIterable, Comparable {
        case contentType, cacheControl, contentDisposition, contentEncoding, contentLanguage
        case expires, websiteRedirect
    }

    private struct Field: Hashable {
        let header: Header
        let value: ExactText
    }

    /// The headers that have a value, in order: most objects have one, and versions are copied often.
    private var fields: [Field] = []
    /// Names in lower case without `x-amz-meta-`, sorted, each once.
    package var user: [NamedValue]

    package struct NamedValue: Hashable, Sendable {
        package let name: String
        private let exactValue: ExactText

        package var value: String { self.exactValue.text }

        package init(name: String, value: String) {
            self.name = name
            self.exactValue = ExactText(value)
        }
    }

    package init() { self.user = [] }

    package init(from reader: inout ByteReader) throws(RecordError) {
        for header in Header.allCases {
            let value = try reader.readOptional { reader throws(RecordError) in
                try reader.readString(limit: Self.storedHeaderBytes)
            }
            if let value { self.fields.append(Field(header: header, value: ExactText(value))) }
        }
        self.user = try reader.readList(limit: Limit.userMetadataBytes) { reader throws(RecordError) in
            NamedValue(
                name: try reader.readString(limit: Limit.userMetadataBytes),
                value: try reader.readString(limit: Limit.userMetadataBytes)
            )
        }
    }

    package func encode(into writer: inout ByteWriter) {
        for header in Header.allCases {
            let text = self[header]
            assert((text?.utf8.count ?? 0) <= Self.storedHeaderBytes, "A header is bounded.")
            writer.writeOptional(text) { $0.writeString($1) }
        }
        assert(self.user.count <= Limit.userMetadataBytes, "Each name has a byte.")
        writer.writeList(self.user) {
            assert($1.name.utf8.count <= Limit.userMetadataBytes, "A name is bounded.")
            assert($1.value.utf8.count <= Limit.userMetadataBytes, "A value is bounded.")
            $0.writeString($1.name)
            $0.writeString($1.value)
        }
    }

    package var contentType: String? {
        get { self[.contentType] }
        set { self[.contentType] = newValue }
    }

    package var cacheControl: String? {
        get { self[.cacheControl] }
        set { self[.cacheControl] = newValue }
    }

    package var contentDisposition: String? {
        get { self[.contentDisposition] }
        set { self[.contentDisposition] = newValue }
    }

    package var contentEncoding: String? {
        get { self[.contentEncoding] }
        set { self[.contentEncoding] = newValue }
    }

    package var contentLanguage: String? {
        get { self[.contentLanguage] }
        set { self[.contentLanguage] = newValue }
    }

    package var expires: String? {
        get { self[.expires] }
        set { self[.expires] = newValue }
    }

    package var websiteRedirect: String? {
        get { self[.websiteRedirect] }
        set { self[.websiteRedirect] = newValue }
    }

    private subscript(header: Header) -> String? {
        get {
            self.fields.indices.first { self.fields[$0].header == header }.map {
                self.fields[$0].value.text
            }
        }
        set {
            guard newValue.map(ExactText.init) != self[header].map(ExactText.init) else { return }
            self.fields.removeAll { $0.header == header }
            guard let newValue else { return }
            let index = self.fields.count { $0.header < header }
            self.fields.insert(Field(header: header, value: ExactText(newValue)), at: index)
        }
    }

    /// Bytes of names and values, for comparison with ``Limit/userMetadataBytes``.
    package var userBytes: Int {
        self.user.reduce(0) { $0 + $1.name.utf8.count + $1.value.utf8.count }
    }
}
