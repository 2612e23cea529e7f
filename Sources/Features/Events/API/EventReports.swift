import AdminAPI
import S3Gateway
import StoreModel

package struct WebhookList: Codable, Sendable {
    package let webhooks: [WebhookDocument]
}

package struct SubscriptionList: Codable, Sendable {
    package let subscriptions: [SubscriptionReport]
}

/// One page of the dead letters of a subscription, roughly oldest first.
package struct DeadLetterList: Codable, Sendable {
    /// One dead letter, with the fields of an S3 event record; as there, the key is form-encoded.
    package struct Letter: Codable, Sendable {
        package let time: String
        package let event: String
        package let key: String
        package let version: String
        package let size: UInt64
        package let etag: String
        package let sequencer: String

        init(_ letter: DeadLetter) {
            self.time = WebhookFormat.text(of: letter.event.time)
            self.event = letter.event.effect.type.name
            self.key = WebhookFormat.formEncoded(letter.key)
            self.version = letter.event.effect.version.description
            self.size = letter.event.effect.size
            self.etag = letter.event.effect.etag
            self.sequencer = letter.event.sequencer.description
        }
    }

    package let letters: [Letter]
    /// The parameter `after` of the next request; null after the last page.
    package let next: String?
}

/// The result of a request that has resent or discarded one page of dead letters.
package struct DeadLetterProgress: Codable, Sendable {
    /// The number of dead letters that were removed, because the receiver has confirmed them or they were discarded.
    package var removed = 0
    /// The error with which resending has failed, if it has; the dead letters that were not delivered stay stored.
    package var error: String?
    /// The value to send as the parameter `after` to process the next page of dead letters.
    ///
    /// It is null after the last page, or if the webhook's receiver is down.
    package var next: String?

    package init() {}
}
