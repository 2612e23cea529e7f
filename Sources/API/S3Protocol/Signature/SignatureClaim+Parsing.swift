import StoreModel

extension SignatureClaim {
    /// Parses `AWS4-HMAC-SHA256 Credential=…, SignedHeaders=…, Signature=…`.
    convenience init(
        header text: TextSlice,
        _ request: SignableRequest,
        service: CredentialScope.Service
    ) throws(S3Error) {
        let header: AuthorizationHeader
        do throws(AuthorizationHeader.Problem) { header = try AuthorizationHeader(text) } catch {
            if error == .otherAlgorithm { throw Self.unsupported }
            throw Self.malformed("it needs Credential, SignedHeaders and Signature once each.")
        }
        guard let pair = CredentialField(header.credential) else {
            throw Self.malformed(
                "the Credential is mal-formed; expecting " + "\"<YOUR-AKID>/YYYYMMDD/REGION/SERVICE/aws4_request\"."
            )
        }
        guard pair.service == service.rawValue else {
            throw Self.malformed("incorrect service \"\(pair.service)\". This endpoint belongs to \"\(service)\".")
        }
        guard let digest = header.signature.hexadecimalBytes, digest.count == 32 else {
            throw Self.malformed("the Signature is no SHA-256 in hexadecimal digits.")
        }
        let (time, signedAt) = try Self.time(of: request)
        guard time.hasPrefix(pair.scope.date) else {
            throw Self.malformed(
                "Invalid credential date \"\(pair.scope.date)\". This date is not the same as "
                    + "X-Amz-Date: \"\(time.prefix(8))\"."
            )
        }
        let payload = try request.headers.first(PayloadHash.header).map { text throws(S3Error) in
            try PayloadHash(parsing: text)
        }
        self.init(
            pair,
            payload: (payload ?? .unsigned, payload),
            signature: digest,
            signedHeaders: SignedHeaders(parsing: header.signedHeaders),
            time: (time, signedAt)
        )
    }

    /// Parses the parameters of a presigned request.
    convenience init(query request: SignableRequest) throws(S3Error) {
        let target = request.target
        for name in Self.parameters where target.query.count(where: { $0.name == name }) != 1 {
            throw Self.wrong(
                "Query-string authentication version 4 requires the X-Amz-Algorithm, "
                    + "X-Amz-Credential, X-Amz-Signature, X-Amz-Date, X-Amz-SignedHeaders, and "
                    + "X-Amz-Expires parameters."
            )
        }
        guard target["X-Amz-Algorithm"] == "AWS4-HMAC-SHA256" else {
            throw Self.wrong("X-Amz-Algorithm only supports \"AWS4-HMAC-SHA256\"")
        }
        guard let pair = CredentialField.parse(target["X-Amz-Credential"] ?? ""),
            pair.service == CredentialScope.Service.s3.rawValue
        else {
            throw Self.wrong(
                "Error parsing the X-Amz-Credential parameter; the Credential is mal-formed; "
                    + "expecting \"<YOUR-AKID>/YYYYMMDD/REGION/s3/aws4_request\"."
            )
        }
        let time = target["X-Amz-Date"] ?? ""
        guard let signedAt = CalendarTime(basic: time) else {
            throw Self.wrong("X-Amz-Date must be in the ISO8601 Long Format \"yyyyMMdd'T'HHmmss'Z'\"")
        }
        guard time.hasPrefix(pair.scope.date) else {
            throw Self.wrong("Invalid credential date \"\(pair.scope.date)\".")
        }
        guard let expires = Int64(target["X-Amz-Expires"] ?? "") else {
            throw Self.wrong("X-Amz-Expires should be a number")
        }
        guard expires > 0 else { throw Self.wrong("X-Amz-Expires must be positive") }
        guard expires <= Self.expirySecondsMax else {
            throw Self.wrong(
                "X-Amz-Expires must be less than a week (in seconds); that is, the given "
                    + "X-Amz-Expires must be less than 604800 seconds"
            )
        }
        guard let digest = Hexadecimal.bytes(target["X-Amz-Signature"] ?? ""), digest.count == 32 else {
            throw Self.wrong("X-Amz-Signature is no SHA-256 in hexadecimal digits.")
        }
        let names = (target["X-Amz-SignedHeaders"] ?? "").withBytes { SignedHeaders(parsing: $0) }
        let payload = try Self.presignedPayload(request, names)
        self.init(
            pair,
            payload: (payload.said, payload.signed),
            signature: digest,
            signedHeaders: names,
            time: (time, signedAt),
            expires: expires
        )
    }

    /// Parses the signature fields of a form.
    convenience init(formCredential: String, time: String, signature: String) throws(S3Error) {
        guard let pair = CredentialField.parse(formCredential), pair.service == CredentialScope.Service.s3.rawValue
        else {
            throw .invalidArgument(
                "Error parsing the X-Amz-Credential parameter; the Credential is mal-formed; "
                    + "expecting \"<YOUR-AKID>/YYYYMMDD/REGION/s3/aws4_request\".",
                "X-Amz-Credential",
                formCredential
            )
        }
        guard let signedAt = CalendarTime(basic: time), time.hasPrefix(pair.scope.date) else {
            throw .invalidArgument(
                "X-Amz-Date must be in the ISO8601 Long Format \"yyyyMMdd'T'HHmmss'Z'\", on the "
                    + "day of the X-Amz-Credential.",
                "X-Amz-Date",
                time
            )
        }
        guard let digest = Hexadecimal.bytes(signature), digest.count == 32 else {
            throw .invalidArgument("X-Amz-Signature is no SHA-256 in hexadecimal digits.", "X-Amz-Signature", signature)
        }
        self.init(
            pair,
            payload: (.unsigned, .unsigned),
            signature: digest,
            signedHeaders: SignedHeaders([]),
            time: (time, signedAt)
        )
    }

    private static let parameters = [
        "X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-Signature", "X-Amz-Date", "X-Amz-SignedHeaders", "X-Amz-Expires",
    ]

    /// The payload hash that a presigned request declares, and the one that its signature covers.
    ///
    /// A hash in an unsigned header is compared with the body, too.
    private static func presignedPayload(
        _ request: SignableRequest,
        _ signedHeaders: SignedHeaders
    ) throws(S3Error) -> (said: PayloadHash, signed: PayloadHash) {
        let header = request.headers.first(PayloadHash.header)
        let isSigned = signedHeaders.contains(PayloadHash.header)
        let signed =
            if let text = request.target["X-Amz-Content-Sha256"] ?? (isSigned ? header : nil) {
                try Self.wholePayload(text)
            } else {
                PayloadHash.unsigned
            }
        guard signed == .unsigned, let header else { return (signed, signed) }
        return (try Self.wholePayload(header), signed)
    }

    private static func wholePayload(_ text: String) throws(S3Error) -> PayloadHash {
        let payload = try PayloadHash(parsing: text)
        guard !payload.isChunked else {
            throw .notImplemented("The payload hash \(text) of a presigned request")
        }
        return payload
    }

    /// The time of a request signed in its header, as text and parsed.
    private static func time(of request: SignableRequest) throws(S3Error) -> (String, CalendarTime) {
        if let text = request.headers.first("x-amz-date") {
            guard let time = CalendarTime(basic: text) else {
                throw S3Error(.accessDenied, "AWS authentication requires a valid Date or x-amz-date header")
            }
            return (text, time)
        }
        guard let text = request.headers.first("date"),
            let time = CalendarTime(httpDate: text) ?? CalendarTime(basic: text)
        else { throw S3Error(.accessDenied, "AWS authentication requires a valid Date or x-amz-date header") }
        return (time.basic, time)
    }

    private static func malformed(_ why: String) -> S3Error {
        S3Error(.authorizationHeaderMalformed, "The authorization header is malformed; \(why)")
    }

    private static func wrong(_ why: String) -> S3Error {
        S3Error(.authorizationQueryParametersError, why)
    }
}
