import Content
import Register
import S3Protocol
import StoreModel

@testable import S3Gateway

/// The way from the headers of a PutObject to the record of its key, and back to a response.
///
/// Values at their limits matter, so the input can repeat text as that of ``SlowRuleTarget`` does.
///
/// * Whatever the gateway accepts gives a record that reads, lists and counts decode.
/// * A client can send the headers of the response again, and then stores the same.
enum RecordTarget {
    static func check(_ bytes: [UInt8]) throws {
        var input = FuzzInput(SlowRuleTarget.expand(FuzzInput(bytes).text, upTo: 16 << 10))
        let headers = SignatureTarget.headers(&input)
        guard let metadata = try? MetadataHeaders.read(headers), let tags = try? TagSet.read(headers),
            let key = ObjectKey("key")
        else { return }
        let now = HybridTime(microseconds: 1)
        let version = Version(
            id: VersionID(at: now, random: 1),
            etag: "etag",
            size: 1,
            modified: now,
            checksums: [],
            content: .inline([0]),
            attributes: ObjectAttributes(metadata: metadata, tags: tags)
        )
        let ballot = Ballot(round: 1, node: 0, incarnation: 1, sequence: 0)
        guard
            case .write(let body?, _, _, _, _) =
                try PutChange(version, condition: .none).apply(to: nil, ballot: ballot),
            let stored = try ObjectRecord(decoding: body).current
        else { throw FuzzFailure(description: "the version is not stored") }
        try require(stored.metadata == metadata && stored.tags == tags, "the version differs")
        try require(
            try ObjectRecord.listed(in: body) == .version(stored.withoutContent.encoded),
            "the listed version differs"
        )
        let usage = Usage(of: .object(BucketID(1), key), .first(body: body, operation: OperationID(1)))
        try require(usage.bytes == 1, "the quota does not count the version")

        var response: [HeaderField] = []
        MetadataHeaders.write(stored.metadata) { response.append(HeaderField($0, $1)) }
        var again = try MetadataHeaders.read(response)
        // Responses always have a content type.
        if metadata.contentType == nil { again.contentType = nil }
        try require(again == metadata, "the returned metadata differs")
    }
}
