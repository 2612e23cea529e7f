import AccessPolicy
import Events
import ObjectStore
import S3Gateway
import S3Protocol
import StoreModel

extension WebhookFormat {
    /// Returns the JSON of an event as MinIO 2025-01-20 sends it.
    ///
    /// Source: docs/reference/events.md, "Receivers for MinIO".
    func minIOBody(of message: EventMessage) -> [UInt8] {
        let event = message.event
        let name = JSONValue.text("s3:" + event.effect.type.nameInMinIO)
        let principal = JSONValue.text(event.sender.principal)
        let address = JSONValue.text(event.sender.address)
        let request = JSONValue.text(Hexadecimal.text(event.sender.request).uppercased())
        let bucket: [String: JSONValue] = [
            "name": .text(message.bucket.name.text), "ownerIdentity": .object(["principalId": principal]),
            "arn": .text(message.bucket.name.arn),
        ]
        let record: [String: JSONValue] = [
            "eventVersion": .text("2.0"),
            "eventSource": .text("minio:s3"),
            "awsRegion": .text(self.region),
            "eventTime": .text(Self.text(of: event.time)),
            "eventName": name,
            "userIdentity": .object(["principalId": principal]),
            "requestParameters": .object([
                "principalId": principal, "region": .text(self.region), "sourceIPAddress": address,
            ]),
            "responseElements": .object(["x-amz-request-id": request, "x-amz-id-2": request]),
            "s3": .object([
                "s3SchemaVersion": .text("1.0"), "configurationId": .text("Config"), "bucket": .object(bucket),
                "object": .object(Self.minIOObject(of: message)),
            ]),
            "source": .object(["host": address, "port": .text(""), "userAgent": .text("")]),
        ]
        let body = JSONValue.object([
            "EventName": name, "Key": .text("\(message.bucket.name)/\(message.key)"),
            "Records": .list([.object(record)]),
        ])
        guard let bytes = body.encoded else { preconditionFailure("An event has no repeated name.") }
        return bytes
    }

    /// The object of an event; MinIO leaves out the fields that are empty or zero.
    private static func minIOObject(of message: EventMessage) -> [String: JSONValue] {
        let effect = message.event.effect
        var object: [String: JSONValue] = [
            "key": .text(Self.formEncoded(message.key, escapingSlash: true)),
            "sequencer": .text(message.event.sequencer.description),
        ]
        if effect.version != .null { object["versionId"] = .text(effect.version.description) }
        if effect.size > 0 { object["size"] = .integer(Int64(clamping: effect.size)) }
        if !effect.etag.isEmpty { object["eTag"] = .text(effect.etag) }
        guard let metadata = effect.metadata else { return object }
        let type = metadata.contentType ?? "binary/octet-stream"
        var headers = [
            "content-type": type, "cache-control": metadata.cacheControl,
            "content-disposition": metadata.contentDisposition,
            "content-encoding": metadata.contentEncoding, "content-language": metadata.contentLanguage,
            "expires": metadata.expires,
        ]
        for field in metadata.user {
            // Go's HTTP library begins each word of a header's name with a capital letter.
            let words = field.name.split(separator: "-", omittingEmptySubsequences: false)
            headers["X-Amz-Meta-" + words.map { $0.prefix(1).uppercased() + $0.dropFirst() }.joined(separator: "-")] =
                field.value
        }
        object["contentType"] = .text(type)
        object["userMetadata"] = .object(headers.compactMapValues { $0.map(JSONValue.text) })
        return object
    }
}
