import HTTPServer
import NIOHTTP1
import ObjectStore
import S3Protocol
import StoreModel

@testable import ChunkClient
@testable import Coordinator
@testable import S3Gateway

/// Reads and part copies of inline, chunked and multipart objects: a query, a line feed, and headers such as `Range`,
/// `If-Range` and `x-amz-copy-source-range`.
///
/// * `Content-Range` matches the returned bytes, which are within the object.
/// * The parts of an object are adjacent and cover it.
/// * Every accepted range can be read and copied: its chunks exist.
enum ObjectReadTarget {
    private struct Shape: Sendable {
        let object: ObjectSummary
        let segments: [SegmentRun]

        init(size: UInt64, parts: [PartRun] = []) {
            self.object = ObjectSummary(
                version: VersionID(high: 1, low: 1),
                etag: "d41d8cd98f00b204e9800998ecf8427e",
                size: size,
                storageClass: .standard,
                modified: HybridTime(microseconds: 1_000_000_000_000_000),
                metadata: ObjectMetadata(),
                checksums: [],
                parts: parts
            )
            let manifest = ManifestID(partition: .system, creationBallot: .zero)
            // A single upload has one run and no parts.
            let runs = parts.isEmpty ? [PartRun(size: size, count: 1)] : parts
            self.segments = runs.filter { $0.size > 0 }.flatMap { run in
                (0..<run.count).map { _ in SegmentRun(manifest: manifest, length: run.size) }
            }
        }

        init(parts: [PartRun]) { self.init(size: parts.bytes ?? 0, parts: parts) }
    }

    private static let shapes: [Shape] = [
        Shape(size: 0), Shape(size: 1), Shape(size: Limit.objectBytes), Shape(size: Limit.assembledBytes),
        Shape(parts: [PartRun(size: 0, count: 1)]), Shape(parts: [PartRun(size: 0, count: 3)]),
        Shape(parts: [PartRun(size: 1, count: 1)]),
        Shape(parts: [PartRun(size: 5 << 20, count: 2), PartRun(size: 0, count: 1)]),
        Shape(parts: [PartRun(size: 5 << 20, count: 9), PartRun(size: 7, count: 1)]),
        Shape(parts: [PartRun(size: Limit.partBytesMax, count: UInt16(Limit.parts))]),
    ]

    static func check(_ bytes: [UInt8]) throws {
        var input = FuzzInput(bytes)
        let query = input.line()
        guard let target = try? RequestTarget(parsing: "/bucket/key?\(query)") else { return }
        let headers = SignatureTarget.headers(&input)
        for shape in Self.shapes {
            try Self.checkRead(shape, target, headers)
            try Self.checkCopy(shape, headers)
        }
    }

    private static func checkRead(_ shape: Shape, _ target: RequestTarget, _ headers: [HeaderField]) throws {
        let object = shape.object
        guard let response = try? ObjectResponse(object, target, headers, at: SignatureTarget.time) else { return }
        let range = response.range
        try require(range.upperBound <= object.size, "outside of the object of \(object.size) B: \(range)")
        let shown = response.headers.fields.first { $0.name == "Content-Range" }?.value
        switch response.status {
        case .partialContent:
            try require(!range.isEmpty, "a partial response without content")
            let expected = "bytes \(range.lowerBound)-\(range.upperBound - 1)/\(object.size)"
            try require(shown == expected, "\(shown ?? "no range"), expected \(expected)")
        case .ok:
            let isWhole = range.isEmpty || range == 0..<object.size
            try require(isWhole && shown == nil, "a partial response with status 200: \(range)")
        case .notModified: try require(range.isEmpty, "304 with content")
        default: throw FuzzFailure(description: "status \(response.status)")
        }
        try Self.checkSteps(shape, range)
        try Self.checkNextPart(shape, target, headers, end: range.upperBound)
    }

    /// Checks that the next part begins where this one ends.
    private static func checkNextPart(
        _ shape: Shape,
        _ target: RequestTarget,
        _ headers: [HeaderField],
        end: UInt64
    ) throws {
        guard let number = target["partNumber"].flatMap({ Int($0) }), number <= shape.object.parts.parts else { return }
        let next = RequestTarget(
            path: target.path,
            query: [RequestTarget.Item(name: "partNumber", value: "\(number + 1)")]
        )
        if let response = try? ObjectResponse(shape.object, next, headers, at: SignatureTarget.time),
            response.status != .notModified
        {
            try require(response.range.lowerBound == end, "a gap after part \(number)")
        } else if number == shape.object.parts.parts, headers.isEmpty {
            try require(end == shape.object.size, "the last part ends at \(end)")
        }
    }

    /// Checks the first chunk reads of a range.
    private static func checkSteps(_ shape: Shape, _ range: Range<UInt64>) throws {
        var steps = BlockRangePlan(shape.segments, range, blocks: 8)
        var left = range.upperBound - range.lowerBound
        for _ in 0..<4 {
            guard let step = steps.next() else {
                return try require(left == 0, "\(left) bytes of \(range) are not read")
            }
            try require(!step.part.isEmpty && step.part.count <= left, "\(step) of \(range)")
            left -= UInt64(step.part.count)
        }
    }

    private static func checkCopy(_ shape: Shape, _ headers: [HeaderField]) throws {
        let object = shape.object
        guard let directives = try? PartCopyDirectives(headers),
            (try? directives.check(object, now: SignatureTarget.time)) != nil
        else { return }
        let range = directives.range?.bytes ?? 0..<object.size
        try require(range.upperBound <= object.size, "copies outside of the object: \(range)")
        try Self.checkSteps(shape, range)
        let pieces = PartPieces(shape.segments, range)
        let ends = [pieces.head, pieces.tail].reduce(UInt64(0)) { $0 + UInt64($1?.count ?? 0) }
        let whole = pieces.whole.bytes ?? .max
        try require(ends + whole == UInt64(range.count), "\(pieces) do not cover \(range)")
    }
}
