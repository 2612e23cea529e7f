import Cryptography
package import Events
import ObjectStore
import S3Gateway
package import S3Protocol
package import StoreModel

/// Builds the HTTP requests that deliver events to one webhook.
///
/// Source: S3, "Event message structure"; the signature is that of Standard Webhooks 1.0.
package struct WebhookFormat: Sendable {
    private static let secretPrefix = "whsec_"
    /// For an event that no client has caused, Amazon sends this text as the principal and as the source address.
    private static let service = "s3.amazonaws.com"

    let region: String
    private let isOfMinIO: Bool
    private let authorization: SecretText?
    private let key: AuthenticationKey?

    package init(of webhook: WebhookRecord, region: String) {
        let token = webhook.token.text.revealed
        self.region = region
        self.isOfMinIO = webhook.isOfMinIO
        // As in MinIO, a token that contains a space is the whole header value, so "Bearer" is not put before it.
        self.authorization = token.isEmpty ? nil : SecretText(token.contains(" ") ? token : "Bearer " + token)
        self.key = Self.key(in: webhook.signingSecret.text.revealed).map(AuthenticationKey.init)
    }

    package static func signingSecret(ofKey key: [UInt8]) -> String {
        Self.secretPrefix + Base64.text(key)
    }

    /// Decodes the key in a signing secret; nil unless the text is `whsec_` followed by Base64.
    package static func key(in signingSecret: String) -> [UInt8]? {
        signingSecret.hasPrefix(Self.secretPrefix)
            ? Base64.bytes(String(signingSecret.dropFirst(Self.secretPrefix.count))) : nil
    }

    /// Returns the headers and the JSON body that deliver an event; `seconds` is the time of this attempt, since 1970.
    package func request(for message: EventMessage, at seconds: UInt64) -> (headers: [HeaderField], body: [UInt8]) {
        let body = self.isOfMinIO ? self.minIOBody(of: message) : self.body(of: message)
        return self.request(body, id: message.id.description, at: seconds)
    }

    /// The POST of S3's test message, with an empty list of records for the receivers that expect that field.
    func testRequest(id: String, at time: HybridTime) -> (headers: [HeaderField], body: [UInt8]) {
        let body = #"{"Service":"Amazon S3","Event":"s3:TestEvent","Time":"\#(Self.text(of: time))","Records":[]}"#
        return self.request(Array(body.utf8), id: id, at: time.seconds)
    }

    private func request(_ body: [UInt8], id: String, at seconds: UInt64) -> (headers: [HeaderField], body: [UInt8]) {
        var headers = [
            HeaderField("content-type", "application/json"), HeaderField("webhook-id", id),
            HeaderField("webhook-timestamp", String(seconds)),
        ]
        if let key = self.key {
            let code = key.code(for: Array("\(id).\(seconds).".utf8) + body)
            headers.append(HeaderField("webhook-signature", "v1," + Base64.text(code)))
        }
        if let value = self.authorization {
            headers.append(HeaderField("authorization", value.revealed))
        }
        return (headers, body)
    }

    /// Returns the JSON of an event: Amazon's record, and the two fields `EventName` and `Key` that MinIO adds.
    private func body(of message: EventMessage) -> [UInt8] {
        let event = message.event
        let sender = event.sender
        let bucket = message.bucket
        let owner = bucket.settings.access.owner
        let request = Hexadecimal.text(sender.request).uppercased()
        var json: [UInt8] = []
        json.reserveCapacity(1_024)
        func add(_ markup: StaticString, _ text: String) {
            json.append(literal: markup)
            JSONLine.quote(text, into: &json)
        }
        add(#"{"EventName":"#, "s3:" + event.effect.type.name)
        add(#","Key":"#, bucket.name.text + "/" + message.key.description)
        add(#","Records":[{"eventVersion":"2.3","eventSource":"aws:s3","awsRegion":"#, self.region)
        add(#","eventTime":"#, Self.text(of: event.time))
        add(#","eventName":"#, event.effect.type.name)
        add(#","userIdentity":{"principalId":"#, sender.principal.isEmpty ? Self.service : sender.principal)
        add(#"},"requestParameters":{"sourceIPAddress":"#, sender.address.isEmpty ? Self.service : sender.address)
        add(#"},"responseElements":{"x-amz-request-id":"#, request)
        add(#","x-amz-id-2":"#, request)
        add(#"},"s3":{"s3SchemaVersion":"1.0","configurationId":"#, message.rule)
        add(#","bucket":{"name":"#, bucket.name.text)
        add(#","ownerIdentity":{"principalId":"#, owner.isEmpty ? KeyUser.root.name : owner)
        add(#"},"arn":"#, bucket.name.arn)
        add(#"},"object":{"key":"#, Self.formEncoded(message.key))
        add(#","eTag":"#, event.effect.etag)
        if bucket.settings.versioning != .never || event.effect.version != .null {
            add(#","versionId":"#, event.effect.version.description)
        }
        add(#","sequencer":"#, event.sequencer.description)
        json.append(literal: #","size":"#)
        json.append(number: event.effect.size)
        json.append(literal: "}}}]}")
        return json
    }

    /// A time in RFC 3339, with milliseconds.
    package static func text(of time: HybridTime) -> String {
        var bytes: [UInt8] = []
        CalendarTime.writeISO8601(sinceEpoch: Int64(time.milliseconds), into: &bytes)
        return String(decoding: bytes, as: UTF8.self)
    }

    /// Encodes a key as S3 does in events: percent-encoded except for slashes, with `+` for a space.
    ///
    /// MinIO encodes slashes, too.
    package static func formEncoded(_ key: ObjectKey, escapingSlash: Bool = false) -> String {
        key.bytes.split(separator: 0x20, omittingEmptySubsequences: false).map {
            PercentEncoding.encode($0, escapingSlash: escapingSlash)
        }.joined(separator: "+")
    }
}
