package import StoreModel

/// Checksums that a request declares for its body, apart from the signature.
package struct BodyChecks: Hashable, Sendable {
    /// 16 bytes.
    package var contentMD5: [UInt8]?
    /// The value of `x-amz-checksum-…`.
    package var checksum: Checksum?
    /// The algorithm of a checksum in the trailer.
    package var trailer: Checksum.Algorithm?
    /// The algorithm of a checksum that is computed and returned, regardless of the request.
    package var computed: Checksum.Algorithm?
    /// Whether a CRC64NVME is computed beside the other checksums, for later copies in ranges.
    package var addsCRC64 = false

    /// The algorithm of the checksum that the request declares.
    package var promised: Checksum.Algorithm? { self.checksum?.algorithm ?? self.trailer }

    package init(_ headers: [HeaderField]) throws(S3Error) {
        if let text = headers.first("content-md5") {
            guard let digest = Base64.bytes(text), digest.count == 16 else {
                throw S3Error(.invalidDigest, nil, [.init("Content-MD5", text)])
            }
            self.contentMD5 = digest
        }
        for header in headers where header.name.hasPrefix(Self.prefix) {
            if Self.isWithoutValue(header.name) { continue }
            let name = String(header.name.dropFirst(Self.prefix.utf8.count))
            guard self.checksum == nil else { throw Self.several }
            self.checksum = try Self.checksum(name, header.value)
        }
        if let text = Self.trailerName(headers) {
            self.trailer = try Self.trailer(text)
            guard self.checksum == nil else { throw Self.several }
        }
        try Self.checkAlgorithm(headers)
        try self.checkDeclaration(headers)
    }

    /// The checksums of an object's content.
    ///
    /// An object uploaded without a checksum gets a CRC64NVME.
    /// Source: S3 User Guide, "Checking object integrity".
    package static func ofObject(_ headers: [HeaderField]) throws(S3Error) -> BodyChecks {
        var checks = try BodyChecks(headers)
        checks.addsCRC64 = true
        return checks
    }

    package static let prefix = "x-amz-checksum-"
    /// Headers with the prefix that carry no checksum.
    private static let noValues: Set<String> = ["algorithm", "mode", "type"]

    /// Whether a header with ``prefix`` carries no checksum.
    static func isWithoutValue(_ name: String) -> Bool {
        Self.noValues.contains(String(name.dropFirst(Self.prefix.utf8.count)))
    }

    /// The trailer that `x-amz-trailer` announces; nil if it is absent or empty.
    ///
    /// Commas at its end are ignored, as in S3.
    package static func trailerName(_ headers: [HeaderField]) -> String? {
        var name = headers.first("x-amz-trailer")?.inLowerCase ?? ""
        while name.utf8.last == 0x2C { name.removeLast() }
        return name.isEmpty ? nil : name
    }

    static let several = S3Error(
        .invalidRequest,
        "Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed."
    )

    /// Parses one checksum; `name` is that of the header without ``prefix``.
    package static func checksum(_ name: String, _ value: String) throws(S3Error) -> Checksum {
        guard let algorithm = Checksum.Algorithm(headerSuffix: name) else {
            throw .notImplemented("The checksum \(Self.prefix)\(name)")
        }
        guard let bytes = Base64.bytes(value), bytes.count == algorithm.byteCount else {
            throw S3Error(.invalidRequest, "Value for \(Self.prefix)\(name) header is invalid.")
        }
        return Checksum(algorithm: algorithm, value: bytes)
    }

    private static func trailer(_ text: String) throws(S3Error) -> Checksum.Algorithm {
        let name = text.lowercased()
        guard name.hasPrefix(Self.prefix), !name.contains(",") else {
            throw .invalidArgument(
                "The value specified in the x-amz-trailer header is not supported",
                "x-amz-trailer",
                text
            )
        }
        let suffix = String(name.dropFirst(Self.prefix.utf8.count))
        guard let algorithm = Checksum.Algorithm(headerSuffix: suffix) else {
            throw .notImplemented("The checksum \(name)")
        }
        return algorithm
    }

    private static func checkAlgorithm(_ headers: [HeaderField]) throws(S3Error) {
        guard let text = headers.first("x-amz-checksum-algorithm") else { return }
        _ = try Self.algorithm(text)
    }

    /// The header with which SDKs declare the algorithm of a checksum that they send.
    package static let declaration = "x-amz-sdk-checksum-algorithm"

    /// Throws if the declared algorithm does not match the checksum of the request.
    ///
    /// Source: S3 API Reference, "PutObject", x-amz-sdk-checksum-algorithm.
    private func checkDeclaration(_ headers: [HeaderField]) throws(S3Error) {
        guard let text = headers.first(Self.declaration), !text.isEmpty else { return }
        guard let promised = self.promised else {
            throw S3Error(
                .invalidRequest,
                "x-amz-sdk-checksum-algorithm specified, but no corresponding x-amz-checksum-* or "
                    + "x-amz-trailer headers were found."
            )
        }
        guard text.inLowerCase == promised.headerSuffix else {
            throw S3Error(.invalidRequest, "Value for x-amz-sdk-checksum-algorithm header is invalid.")
        }
    }

    /// Parses the value of `x-amz-checksum-algorithm`.
    package static func algorithm(_ text: String) throws(S3Error) -> Checksum.Algorithm {
        if let algorithm = Checksum.Algorithm(headerSuffix: text.lowercased()) { return algorithm }
        let names = Checksum.Algorithm.allCases.map(\.name).sorted().joined(separator: ", ")
        throw S3Error(
            .invalidRequest,
            "Checksum algorithm provided is unsupported. Please try again with any of the valid " + "types: [\(names)]"
        )
    }
}

extension Checksum.Algorithm {
    package init?(headerSuffix: String) {
        guard let algorithm = Self.allCases.first(where: { $0.headerSuffix == headerSuffix }) else { return nil }
        self = algorithm
    }

    /// The part of the header's name after `x-amz-checksum-`.
    package var headerSuffix: String { self.name.inLowerCase }

    /// The name in parameters, and in XML elements after `Checksum`.
    package var name: String {
        switch self {
        case .crc32: "CRC32"
        case .crc32c: "CRC32C"
        case .crc64nvme: "CRC64NVME"
        case .sha1: "SHA1"
        case .sha256: "SHA256"
        case .sha512: "SHA512"
        case .md5: "MD5"
        case .xxhash64: "XXHASH64"
        case .xxhash3: "XXHASH3"
        case .xxhash128: "XXHASH128"
        }
    }

    package var byteCount: Int {
        switch self {
        case .crc32, .crc32c: 4
        case .crc64nvme, .xxhash64, .xxhash3: 8
        case .md5, .xxhash128: 16
        case .sha1: 20
        case .sha256: 32
        case .sha512: 64
        }
    }
}
