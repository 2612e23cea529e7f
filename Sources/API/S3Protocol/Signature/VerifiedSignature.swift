/// Proof that a request has a valid signature of an access key.
///
/// Created only by ``SignatureClaim/verify(_:with:at:)`` and ``FormClaim/verify(with:)``, and
/// required by every operation.
package final class VerifiedSignature: Sendable {
    private let claim: SignatureClaim
    private let key: SigningKey
    private let body: PayloadHash?

    package var accessKey: String { self.claim.accessKey }
    /// The declared payload hash; the body is compared with it later.
    package var payload: PayloadHash { self.body ?? self.claim.payload }
    /// The payload hash that the signature covers.
    package var signedPayload: PayloadHash { self.body ?? self.claim.signedPayload ?? .unsigned }
    /// Whether the signature does not cover the body, although there may be one: curl up to 7.88
    /// signs `-T FILE` like this.
    package var excludesBody: Bool { self.body == nil && self.claim.mayCoverBody }
    /// Whether the signature is in the query, which may then have headers, too.
    package var isPresigned: Bool { self.claim.isPresigned }
    package var signedAt: CalendarTime { self.claim.signedAt }
    /// The start of the chunks' signature chain.
    package var chain: ChunkSignatures {
        ChunkSignatures(key: self.key, time: self.claim.time, seed: self.claim.signature)
    }

    /// Verifies the signature.
    ///
    /// `body` is the hash of a body whose hash the claim lacks.
    init(
        claim: SignatureClaim,
        textToSign: [UInt8],
        key: SigningKey,
        body: PayloadHash? = nil
    ) throws(SignatureMismatch) {
        guard key.isSignature(claim.signature, of: textToSign) else { throw SignatureMismatch() }
        self.claim = claim
        self.key = key
        self.body = body
    }
}

/// The signature does not match.
struct SignatureMismatch: Error {}
