import HTTPServer
import Runtime
import S3Protocol

extension S3Authenticator {
    /// Authenticates a request before any byte of its body has been read.
    ///
    /// Also returns the body if the signature could be verified only with it. Clients share the slots of such bodies.
    func authenticate(
        _ request: SignableRequest,
        exchange: HTTPExchange,
        time: any TimeSource,
        at now: CalendarTime
    ) async throws(S3Error) -> (sender: Principal, body: ReceivedBody?) {
        do throws(S3Error) {
            return (try await self.authenticate(request, at: now), nil)
        } catch {
            guard error.code == .signatureDoesNotMatch, Self.hasBody(request), !Version2Claim.isUsed(by: request),
                let claim = try SignatureClaim.find(in: request, region: self.region), claim.mayCoverBody
            else { throw error }
            let client = exchange.client.limitKey
            guard self.bodies.take(for: client) else { throw S3Error(.slowDown) }
            defer { self.bodies.release(for: client) }
            let received = try await ReceivedBody.read(exchange.body, time)
            let sender = try await self.sender(
                claim.accessKey,
                token: request.sessionToken,
                scope: claim.scope,
                at: now
            ) { key throws(S3Error) in
                try claim.verify(request, with: key, at: now, body: received.hash)
            }
            return (sender, received)
        }
    }

    private static func hasBody(_ request: SignableRequest) -> Bool {
        let length = request.headers.first("content-length")
        return length.map { $0 != "0" } ?? (request.headers.first("transfer-encoding") != nil)
    }
}
