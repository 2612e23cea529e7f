import HTTPServer
import NIOCore
import NIOHTTP1
package import S3Protocol

/// For the operations whose handlers authenticate their requests.
extension S3Service {
    /// Reads a short body of an unknown sender, which loses its connection if it stalls.
    ///
    /// It needs no declared length: `mc admin` sends an empty body in chunks.
    package func unauthenticatedBody(of request: GatewayRequest, bytesMax: Int) async throws(S3Error) -> [UInt8] {
        try await self.forms.pending(request.exchange) { () throws(S3Error) in
            try await GatewayRequest.collect(bytesMax: bytesMax) { try await request.exchange.body.next() }
        }
    }

    /// Verifies the signature over the request and its body, and records the key for the log.
    package func authenticate(
        _ request: GatewayRequest,
        body: [UInt8],
        for service: CredentialScope.Service
    ) async throws(S3Error) -> (accessKey: String, credential: Credential) {
        let signable = SignableRequest(
            method: request.method.rawValue,
            target: request.target,
            headers: request.headers,
            sentTarget: request.exchange.head?.uri
        )
        let signer = try await self.authenticator.authenticate(signable, body: body, for: service, at: request.received)
        request.record.update { $0.accessKey = signer.accessKey }
        // The key may have expired during the body.
        if let refusal = signer.credential.revocation(at: request.now) { throw refusal }
        return signer
    }
}
