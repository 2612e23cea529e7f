import CommandSupport
import NodeSettings
import S3Client
import S3Protocol
import StoreModel

/// The size and the checksum of an object, and the ranges in which its content is verified.
///
/// The checksum of the object follows from those of the ranges, so the ranges can be fetched at the same time, and no
/// byte is read twice.
///
/// Source: S3 User Guide, "Checking object integrity".
struct ObjectDigest: Sendable {
    let bytes: UInt64
    /// Without quotes.
    let etag: String
    let modified: CalendarTime?
    /// Nil if the server knows neither a checksum nor the MD5 of the content.
    private(set) var checksum: Checksum?
    /// The ranges follow each other and cover the object; there is at least one.
    private(set) var ranges: [Range<UInt64>]

    /// Requests the head of an object; call ``findParts(of:at:)`` before comparing content.
    init(of key: String, from client: TransferClient) async throws {
        var request = S3Request(.head, client.bucket, key)
        request.headers = [HeaderField("x-amz-checksum-mode", "ENABLED")]
        let head = try await client.send(request)
        guard let bytes = head.contentBytes, let etag = head.etag else {
            throw Failure("the response lacks a valid Content-Length or ETag")
        }
        self.bytes = bytes
        self.etag = etag
        self.modified = head[header: "last-modified"].flatMap(CalendarTime.init(httpDate:))
        self.checksum = Self.checksum(in: head, etag: etag)
        self.ranges = TransferClient.parts(of: bytes)
        if let checksum = self.checksum, !ComposedChecksum.isLinear(checksum.algorithm) {
            self.ranges = [0..<bytes]
        }
    }

    /// Takes the object's parts as the ranges, if its checksum is a composite one.
    ///
    /// That needs one request for each part. The checksum is dropped if the parts are unknown.
    mutating func findParts(of key: String, at client: TransferClient) async throws {
        guard let count = self.checksum?.parts, count > 0 else { return }
        let parts = try await self.parts(Int(count), of: key, from: client)
        self.ranges = parts ?? TransferClient.parts(of: self.bytes)
        if parts == nil { self.checksum = nil }
    }

    /// The header that restricts a request to this content.
    var condition: HeaderField { HeaderField("if-match", "\"\(self.etag)\"") }

    /// Whether these checksums, one for each range, give that of the object.
    func matches(_ checksums: [Checksum]) -> Bool {
        guard let expected = self.checksum else { return false }
        precondition(checksums.count == self.ranges.count, "Each range has one checksum.")
        if expected.parts == 0, checksums.count == 1 { return checksums[0] == expected }
        let parts = zip(checksums, self.ranges).map { ($0.value, UInt64($1.count)) }
        let kind = ChecksumKind(expected.algorithm, isComposite: expected.parts > 0)
        return kind.compose(parts) == expected
    }

    /// Whether a file is known to have the content of the object.
    func matches(_ file: LocalFile) async throws -> Bool {
        guard let algorithm = self.checksum?.algorithm, file.bytes == self.bytes else { return false }
        var checksums: [Checksum] = []
        for range in self.ranges {
            checksums += try await file.checksums(of: range, by: [algorithm])
        }
        return self.matches(checksums)
    }

    private static func checksum(in head: S3Response, etag: String) -> Checksum? {
        for algorithm in Checksum.Algorithm.allCases {
            let name = BodyChecks.prefix + algorithm.headerSuffix
            guard let text = head[header: name], let found = try? ExpectedChecksum([HeaderField(name, text)]) else {
                continue
            }
            var parts = found.parts ?? 0
            // Garage omits the type and the "-N" of a composite checksum.
            if parts == 0, algorithm != .crc64nvme,
                head[header: ChecksumType.header] != ChecksumType.fullObject.rawValue
            {
                parts = etag.split(separator: "-").dropFirst().last.flatMap { Int($0) } ?? 0
            }
            guard parts <= Limit.parts else { continue }
            return Checksum(algorithm: algorithm, value: found.checksum.value, parts: UInt16(parts))
        }
        // The ETag of a multipart object or of one under SSE-KMS need not follow from the content.
        guard head[header: "x-amz-server-side-encryption"]?.hasPrefix("aws:kms") != true,
            let md5 = Hexadecimal.bytes(etag), md5.count == 16
        else { return nil }
        return Checksum(algorithm: .md5, value: md5)
    }

    /// The ranges of the object's parts; nil if the server does not know them.
    private func parts(_ count: Int, of key: String, from client: TransferClient) async throws -> [Range<UInt64>]? {
        let sizes: [UInt64]
        do {
            sizes = try await (1...count).concurrentMap { number in
                var request = S3Request(.head, client.bucket, key)
                request.query = [("partNumber", "\(number)")]
                request.headers = [self.condition]
                return try await client.send(request).contentBytes ?? 0
            }
        } catch let failure as S3Failure where [400, 416, 501].contains(failure.status) {
            return nil
        }
        var ranges: [Range<UInt64>] = []
        for size in sizes {
            let start = ranges.last?.upperBound ?? 0
            ranges.append(start..<start + size)
        }
        return ranges.last?.upperBound == self.bytes ? ranges : nil
    }
}

extension S3Response {
    /// The value of `Content-Length`; nil if it is missing, or larger than any object.
    var contentBytes: UInt64? {
        let bytes = self[header: "content-length"].flatMap { UInt64($0) }
        return bytes.flatMap { $0 <= Limit.assembledBytes ? $0 : nil }
    }
}
