/// The cause of `busy` if too many events of the key wait (rule FEED-7).
package struct OutboxFull: Error, CustomStringConvertible {
    package let description = "Too many events of this key wait for a webhook of its bucket."

    package init() {}
}
