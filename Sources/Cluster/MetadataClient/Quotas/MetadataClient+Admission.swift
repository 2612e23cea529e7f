import Content
package import ObjectStore
import PeerProtocol
import Placement
import Register
package import StoreModel

/// Admission of writes that add data: the disks must have room, and the quotas must allow them.
///
/// Source: docs/protocol/full-disk.md; docs/operate/quotas.md.
extension MetadataClient {
    /// - Throws: `storageFull` if too many replicas of the partition are full; costs no message.
    package func checkRoom(in partition: PartitionID) throws(ClusterError) {
        // In a joint layout the write needs a majority of the old and of the new replicas.
        guard let sets = self.layouts.layout?.quorumSets(of: partition), !sets.allSatisfy(self.local.hasRoom) else {
            return
        }
        throw ClusterError(.storageFull, facts: ["partition": "\(partition)"])
    }

    /// Whether a write would be admitted now without a message; it reserves nothing.
    package func wouldAdmit(_ amount: QuotaLedger.Amount, at target: ObjectLocation) -> Bool {
        do throws(ClusterError) {
            try self.checkRoom(in: target.key.partition)
            try self.quotaLedger.reserve(amount, at: target)?.end()
            return true
        } catch { return false }
    }

    /// Admits a write, and reserves its room in the quotas until `covering` returns.
    ///
    /// - Parameters:
    ///   - amount: What the write adds.
    ///   - target: Its object.
    ///   - mayGrow: Whether more bytes are added to the reservation later.
    ///   - replaced: Reads what the write replaces. It is called only if a quota could refuse it.
    /// - Returns: nil if no quota applies.
    /// - Throws: `storageFull`, `quotaExceeded`, `notReady`, or the error of `replaced`.
    package func admit(
        _ amount: QuotaLedger.Amount,
        at target: ObjectLocation,
        mayGrow: Bool = false,
        replacing replaced: () async throws(ClusterError) -> QuotaLedger.Amount
    ) async throws(ClusterError) -> QuotaReservation? {
        try self.checkRoom(in: target.key.partition)
        do throws(ClusterError) {
            let reservation = try self.quotaLedger.reserve(amount, at: target)
            guard mayGrow, let reservation else { return reservation }
            reservation.end()
        } catch {
            guard error.code == .quotaExceeded else { throw error }
        }
        return try self.quotaLedger.reserve(amount, at: target, replacing: try await replaced())
    }

    /// Admits a new version of `bytes` bytes, nil if unknown, which may replace the null version.
    package func admitVersion(
        of bytes: UInt64?,
        at target: ObjectLocation
    ) async throws(ClusterError) -> QuotaReservation? {
        let amount = QuotaLedger.Amount(bytes: bytes ?? 0, objects: 1)
        return try await self.admit(amount, at: target, mayGrow: bytes == nil) { () throws(ClusterError) in
            // A snapshot may keep the replaced version, also one that is created during the write.
            guard !target.bucket.keepsVersions, target.bucket.chargedGeneration == 0,
                let old = try await self.record(target)[.null]
            else { return QuotaLedger.Amount() }
            return QuotaLedger.Amount(bytes: old.size, objects: 1)
        }
    }

    /// Admits a part of `bytes` bytes, nil if unknown, which may replace an earlier one.
    ///
    /// `place` is the part's register, and `source` the manifest that it is copied from.
    package func admitPart(
        of bytes: UInt64?,
        at place: ObjectLocation,
        from source: ManifestID? = nil
    ) async throws(ClusterError) -> QuotaReservation? {
        try await self.admit(.init(bytes: bytes ?? 0), at: place, mayGrow: bytes == nil) { () throws(ClusterError) in
            guard let body = try await self.state(place).body else { return QuotaLedger.Amount() }
            let old = try self.records.decoding(place.key) { try PartRecord(decoding: body) }
            return QuotaLedger.Amount(bytes: old.retains(whenReplacedFrom: source) ? 0 : old.size)
        }
    }
}
