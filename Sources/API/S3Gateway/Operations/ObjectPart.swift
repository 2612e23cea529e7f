import HTTPServer
import ObjectStore
import S3Protocol
import StoreModel

/// The part that `partNumber` of GetObject and HeadObject selects.
///
/// Parts count from 1 in their order in the object, regardless of the numbers they were uploaded with. An object that
/// was not uploaded in parts is its own first part. Source: S3 API Reference, "GetObject".
struct ObjectPart {
    /// Offsets in the object; empty if the part is empty.
    let range: Range<UInt64>
    /// Parts of the object; nil if it was not uploaded in parts.
    let count: Int?
    /// The part's own checksums, if there are any.
    let checksums: [Checksum]
    /// The type of the object's checksum.
    let type: ChecksumType?

    /// Finds the part that the request selects; returns nil if there is no `partNumber`.
    ///
    /// `parts` is the result of ``ObjectHandle/parts(for:)``.
    ///
    /// Throws `InvalidPartNumber`, `InvalidArgument`, and `InvalidRequest` if there is also a `Range`.
    init?(
        _ target: RequestTarget,
        _ request: [HeaderField],
        _ summary: ObjectSummary,
        _ parts: PartList?
    ) throws(S3Error) {
        guard let text = target["partNumber"] else { return nil }
        let number = Int(try UploadParameters.partNumber(text).value)
        guard request.first("range") == nil else {
            throw S3Error(.invalidRequest, "Cannot specify both Range header and partNumber query parameter")
        }
        let count = summary.parts.isEmpty ? parts?.count : summary.parts.parts
        guard number <= count ?? 1 else { throw .invalidPartNumber(number, of: count ?? 1) }
        self.count = count
        self.range = summary.parts.range(of: number) ?? parts?.range(at: number - 1) ?? 0..<summary.size
        self.type = summary.checksums.first?.type
        if count != nil, self.type == .composite {
            let part = parts.flatMap { number <= $0.count ? $0[number - 1] : nil }
            self.checksums = part?.checksum.map { [$0] } ?? []
        } else {
            // A full-object checksum applies only if the part is the whole object.
            self.checksums = count ?? 1 == 1 ? summary.checksums : []
        }
    }
}

extension ObjectHandle {
    /// The parts of the object, if the request selects one and the summary is not sufficient.
    func parts(for request: GatewayRequest) async throws(ClusterError) -> PartList? {
        guard request.target["partNumber"] != nil else { return nil }
        let isChecked = request.headers.wantsChecksums && self.summary.checksums.first?.type == .composite
        guard self.summary.parts.isEmpty || isChecked else { return nil }
        return try await self.parts()
    }
}

extension [HeaderField] {
    /// Whether the client requests checksums in the response.
    var wantsChecksums: Bool { self.first("x-amz-checksum-mode")?.uppercased() == "ENABLED" }
}

extension ResponseHeaders {
    /// Adds the checksum of a part.
    mutating func addChecksums(of part: ObjectPart) {
        guard let type = part.type, !part.checksums.isEmpty else { return }
        self.addChecksums(part.checksums, withType: false)
        self.add(name: ChecksumType.header, value: type.rawValue)
    }
}
