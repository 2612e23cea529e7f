import MetadataClient
package import ObjectStore
import Register
package import StoreModel

/// The sessions of the console that have ended are one register of the cluster.
extension Coordinator {
    /// The sessions that have ended; none while a member runs release 0.2.0.
    package func signOuts() async throws(ClusterError) -> SignOutsRecord {
        if await self.metadata.hasOlderMember() { return SignOutsRecord() }
        let body = try await self.metadata.read(.signOuts).body
        return try self.metadata.records.decoding(.signOuts) { try SignOutsRecord(body: body) }
    }

    /// Ends a session on all nodes; `now` is in seconds since 1970.
    ///
    /// - Throws: `notReady` while a node runs release 0.2.0, `busy` if the record is full.
    package func signOut(_ session: SignOutsRecord.Entry, at now: UInt64) async throws(ClusterError) {
        guard self.metadata.clusterFormat >= .second else {
            throw ClusterError(.notReady, "not all nodes are upgraded")
        }
        let change = SignOutChange(session: session, now: now)
        guard try await self.metadata.writer.change(.signOuts, change).outcome else {
            throw ClusterError(.busy, "too many sessions have ended")
        }
    }
}

/// Adds a session to the record; the outcome is false if that is full.
private struct SignOutChange: RegisterChange {
    let session: SignOutsRecord.Entry
    let now: UInt64

    func apply(to value: RegisterValue?, ballot: Ballot) throws(RecordError) -> ChangeDecision<Bool> {
        var record = try SignOutsRecord(body: value?.body)
        guard !record.contains(self.session) else { return .keep(true) }
        guard record.add(self.session, at: self.now) else { return .keep(false) }
        return .write(body: record.encoded, hasGarbage: false, true)
    }
}
