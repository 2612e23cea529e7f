/// Headers that a presigned request carries in its query.
///
/// The SDKs for JavaScript, PHP, Ruby and Java put `x-amz-…` headers there, so that users need only the URL. The
/// signature covers the complete query.
/// Source: S3 API Reference, "Authenticating Requests: Using Query Parameters"; LocalStack, `presigned_url.py`, which
/// is tested against S3.
package enum QueryHeaders {
    private static let conditions: Set<String> = [
        "if-match", "if-none-match", "if-modified-since", "if-unmodified-since",
    ]
    /// Parameters of the signature, and descriptions of the body's transfer.
    private static let others: Set<String> = [
        "x-amz-algorithm", "x-amz-credential", "x-amz-date", "x-amz-expires", "x-amz-signedheaders", "x-amz-signature",
        "x-amz-security-token", PayloadHash.header, "x-amz-decoded-content-length", "x-amz-trailer",
        "x-amz-sdk-checksum-algorithm",
    ]

    /// Adds the headers in the query of a presigned request.
    ///
    /// They replace headers with the same name: a header may be an unsigned condition, which must not replace a signed
    /// one. Checksums are omitted, as in S3: an SDK that signs without a body adds the checksum of an empty one.
    ///
    /// - Precondition: the signature of the request has been verified.
    package static func merged(_ headers: [HeaderField], with target: RequestTarget) -> [HeaderField] {
        let added = target.query.map { HeaderField($0.name, $0.value) }.filter { Self.isHeader($0.name) }
        guard !added.isEmpty else { return headers }
        let names = Set(added.map(\.name))
        return headers.filter { !names.contains($0.name) } + added
    }

    private static func isHeader(_ name: String) -> Bool {
        Self.conditions.contains(name)
            || name.hasPrefix("x-amz-") && !name.hasPrefix(BodyChecks.prefix) && !Self.others.contains(name)
    }
}
