package import ObjectStore
package import StoreModel

/// Keeps the records of objects short; implemented by maintenance.
package protocol RecordCompactor: AnyObject, Sendable {
    /// Starts a compaction if the record that this node has just written needs one.
    func recordChanged(_ key: RegisterKey, to body: [UInt8], generation: UInt64)

    /// Releases the garbage of a full record and archives its old versions.
    func makeRoom(in key: RegisterKey, generation: UInt64) async
}

extension MetadataClient {
    /// Times that a change is repeated because its record is full.
    private static let fullRetriesMax = 3

    /// Executes a change of an object, and again after a compaction if `refusal` shows that the record is full
    /// (backpressure).
    package func makingRoom<Outcome>(
        at target: ObjectLocation,
        _ change: () async throws(ClusterError) -> Outcome,
        refusal: (Outcome) -> WriteRefusal?
    ) async throws(ClusterError) -> Outcome {
        var outcome = try await change()
        for _ in 0..<Self.fullRetriesMax where refusal(outcome)?.isForRoom == true {
            await self.makeRoom(at: target)
            outcome = try await change()
        }
        return outcome
    }

    /// See ``RecordCompactor/makeRoom(in:generation:)``.
    package func makeRoom(at target: ObjectLocation) async {
        await self.writer.compactor?.makeRoom(in: target.key, generation: target.bucket.generation)
    }
}
