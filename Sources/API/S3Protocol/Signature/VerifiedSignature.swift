/// Proof that a request has a valid signature of an access key.
///
/// Created only by the `verify` of ``SignatureClaim``, ``FormClaim`` and ``Version2Claim``, and required by every
/// operation.
package final class VerifiedSignature: Sendable {
    private enum Proof {
        /// `body` is the hash of a body whose hash the claim lacks.
        case version4(SignatureClaim, SigningKey, body: PayloadHash?)
        case version2(accessKey: String, payload: PayloadHash)
    }

    private let proof: Proof
    /// Whether the signature is in the query, which may then have headers, too.
    package let isPresigned: Bool
    package let signedAt: CalendarTime

    package var accessKey: String {
        switch self.proof {
        case .version4(let claim, _, _): claim.accessKey
        case .version2(let accessKey, _): accessKey
        }
    }

    /// The declared payload hash; the body is compared with it later.
    package var payload: PayloadHash {
        switch self.proof {
        case .version4(let claim, _, let body): body ?? claim.payload
        case .version2(_, let payload): payload
        }
    }

    /// The payload hash that the signature covers.
    package var signedPayload: PayloadHash {
        guard case .version4(let claim, _, let body) = self.proof else { return self.payload }
        return body ?? claim.signedPayload ?? .unsigned
    }

    /// Whether the signature does not cover the body, although there may be one: curl up to 7.88 signs `-T FILE` like
    /// this.
    package var excludesBody: Bool {
        if case .version4(let claim, _, nil) = self.proof { claim.mayCoverBody } else { false }
    }

    package var isVersion2: Bool { if case .version2 = self.proof { true } else { false } }

    /// The start of the chunks' signature chain.
    ///
    /// - Precondition: ``payload`` is signed chunks, which version 2 refuses.
    package var chain: ChunkSignatures {
        guard case .version4(let claim, let key, _) = self.proof else {
            preconditionFailure("Only version 4 signs chunks.")
        }
        return ChunkSignatures(key: key, time: claim.time, seed: claim.signature)
    }

    /// Verifies a signature of version 4.
    ///
    /// `body` is the hash of a body whose hash the claim lacks.
    init(
        claim: SignatureClaim,
        textToSign: [UInt8],
        key: SigningKey,
        body: PayloadHash? = nil
    ) throws(SignatureMismatch) {
        guard key.isSignature(claim.signature, of: textToSign) else { throw SignatureMismatch() }
        self.proof = .version4(claim, key, body: body)
        self.isPresigned = claim.isPresigned
        self.signedAt = claim.signedAt
    }

    /// - Precondition: ``Version2Claim`` has verified the signature.
    init(version2 accessKey: String, payload: PayloadHash, signedAt: CalendarTime, isPresigned: Bool) {
        self.proof = .version2(accessKey: accessKey, payload: payload)
        self.isPresigned = isPresigned
        self.signedAt = signedAt
    }
}

/// The signature does not match.
struct SignatureMismatch: Error {}
