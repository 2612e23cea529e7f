package import StoreModel

/// Learns of events from the proposals of its node, and so needs no read; the feed implements it.
package protocol OutboxObserver: AnyObject, Sendable {
    /// Gets a chosen record with an outbox, and must not block.
    ///
    /// `ballots` are those of the proposal's accepts; none if it has written nothing.
    func recordChosen(_ body: [UInt8], at key: RegisterKey, proposedAt ballots: [Ballot])
}
