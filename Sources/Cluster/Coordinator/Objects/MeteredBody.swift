import MetadataClient
import NIOCore
import ObjectStore
import StoreModel

/// A body of unknown length, which adds its bytes to a quota reservation as they arrive.
private struct MeteredBody: BodySource {
    let body: any BodySource
    let reservation: QuotaReservation

    var sender: String? { self.body.sender }

    func next() async throws -> ByteBuffer? {
        guard let bytes = try await self.body.next() else { return nil }
        try self.reservation.add(.init(bytes: UInt64(bytes.readableBytes)))
        return bytes
    }

    func checksumsAtEnd() async -> [Checksum] { await self.body.checksumsAtEnd() }

    func isAbandoned() async -> Bool { await self.body.isAbandoned() }
}

extension QuotaReservation? {
    /// Wraps a body of unknown length so that reading it throws `quotaExceeded` beyond the quota.
    ///
    /// Returns `body` unchanged if its length was announced, or if there is no reservation.
    func metering(_ body: any BodySource, announced: UInt64?) -> any BodySource {
        guard let reservation = self, announced == nil else { return body }
        return MeteredBody(body: body, reservation: reservation)
    }
}
