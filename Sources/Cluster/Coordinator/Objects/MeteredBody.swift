import MetadataClient
import NIOCore
import ObjectStore
import StoreModel

/// A body of unknown length, which takes its room in a quota as it arrives.
private struct MeteredBody: BodySource {
    let body: any BodySource
    let reservation: QuotaReservation

    func next() async throws -> ByteBuffer? {
        guard let bytes = try await self.body.next() else { return nil }
        try self.reservation.add(.init(bytes: UInt64(bytes.readableBytes)))
        return bytes
    }

    func checksumsAtEnd() async -> [Checksum] { await self.body.checksumsAtEnd() }

    func isAbandoned() async -> Bool { await self.body.isAbandoned() }
}

extension QuotaReservation? {
    /// The body to read; it fails with `quotaExceeded` if no length was announced and reserved.
    func metering(_ body: any BodySource, announced: UInt64?) -> any BodySource {
        guard let reservation = self, announced == nil else { return body }
        return MeteredBody(body: body, reservation: reservation)
    }
}
