/// Proof that a request has a valid signature of an access key.
///
/// Created only by ``SignatureClaim/verify(_:with:at:)`` and ``FormClaim/verify(with:)``, and
/// required by every operation.
package final class VerifiedSignature: Sendable {
    package let accessKey: String
    /// The declared payload hash; the body is compared with it later.
    package let payload: PayloadHash
    /// The payload hash that the signature covers.
    package let signedPayload: PayloadHash
    /// Whether the signature does not cover the body, although there may be one: curl up to 7.88
    /// signs `-T FILE` like this.
    package let excludesBody: Bool
    /// Whether the signature is in the query, which may then have headers, too.
    package let isPresigned: Bool
    package let signedAt: CalendarTime
    /// The start of the chunks' signature chain.
    package let chain: ChunkSignatures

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
        self.accessKey = claim.accessKey
        self.payload = body ?? claim.payload
        self.signedPayload = body ?? claim.signedPayload ?? .unsigned
        self.excludesBody = body == nil && claim.mayCoverBody
        self.isPresigned = claim.isPresigned
        self.signedAt = claim.signedAt
        self.chain = ChunkSignatures(key: key, time: claim.time, seed: claim.signature)
    }
}

/// The signature does not match.
struct SignatureMismatch: Error {}
