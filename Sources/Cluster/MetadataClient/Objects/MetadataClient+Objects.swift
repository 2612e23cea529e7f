import Content
package import ObjectStore
package import Register
package import StoreModel

extension MetadataClient {
    /// Reads an object's record, with a pending incoming rename shown as either done or not done.
    package func record(_ target: ObjectLocation) async throws(ClusterError) -> ObjectRecord {
        let record = try await self.recordWithPendingRename(target)
        guard let incoming = record.incoming else { return record }
        return try await self.resolve(record, incoming: incoming, target: target)
    }

    /// The record of an object's register, as a quorum has it.
    func recordWithPendingRename(_ target: ObjectLocation) async throws(ClusterError) -> ObjectRecord {
        let state = try await self.state(target)
        return try self.records.decoding(target.key) { try ObjectRecord(body: state.value?.body) }
    }

    /// Reads an object's register; retries with the bucket's new generation after a fence.
    ///
    /// A fence may mean that the bucket's deletion has begun: the read waits for its end.
    package func state(_ target: ObjectLocation) async throws(ClusterError) -> RegisterState {
        var bucket = target.bucket
        for _ in 0..<Self.fencesMax {
            do throws(RegisterError) {
                return try await self.readRegister(target.key, generation: bucket.generation)
            } catch {
                guard case .fenced = error else { throw ClusterError(error) }
            }
            bucket = try await self.sameBucket(target)
        }
        throw ClusterError(.busy)
    }
}
