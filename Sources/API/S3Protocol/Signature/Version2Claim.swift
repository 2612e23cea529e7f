import Cryptography
package import StoreModel

/// A signature by AWS Signature Version 2, in a header, a query or a form; not yet verified.
///
/// Version 2 leaves most of the query unsigned. Here the signed text has every `x-amz-` header and parameter, and every
/// parameter that selects an operation, so a link with one that its signer has left out is refused. Source: S3 User
/// Guide, "Signing and authenticating REST requests".
package struct Version2Claim: Sendable {
    /// What limits the time in which the signature is valid.
    private enum Validity {
        case signed(CalendarTime, text: String)
        case expires(CalendarTime)
        /// The policy of a form has the time.
        case policy
    }

    package let accessKey: String
    private let signature: String
    private let validity: Validity
    private let payload: PayloadHash
    /// The texts that the client may have signed; never empty, and errors show the first.
    private let texts: [String]

    /// The answer to version 2 where it is not accepted.
    package static let refusal = S3Error(
        .invalidRequest,
        SignatureClaim.unsupported.message + " In boto3 pass Config(signature_version=\"s3v4\"), or "
            + "accept version 2 with the setting s3.signature_v2."
    )

    /// Whether a request is meant to be signed with version 2.
    package static func isUsed(by request: SignableRequest) -> Bool {
        request.headers.first("authorization")?.hasPrefix("AWS ") ?? request.target.contains("AWSAccessKeyId")
    }

    /// Whether the fields of a form are meant to be signed with version 2.
    package static func isUsed(by fields: [HeaderField]) -> Bool {
        fields.first("awsaccesskeyid") != nil || fields.first("signature") != nil
    }

    /// Parses the signature of a request for which ``isUsed(by:)`` holds.
    ///
    /// - Parameters:
    ///   - request: The request.
    ///   - hostBucket: The bucket if the host names it instead of the path.
    ///   - parameters: The parameters that have to be signed, besides those with `x-amz-`.
    /// - Throws: `AccessDenied` also for this server's own headers, which version 2 cannot sign.
    package init(_ request: SignableRequest, hostBucket: BucketName?, signing parameters: Set<String>) throws(S3Error) {
        try request.checkSingleSignature()
        let target = request.target
        let header = request.headers.first("authorization")
        let inQuery = target.query.map { HeaderField($0.name, $0.value) }
        let own = (request.headers + inQuery).map(\.name).filter { $0.hasPrefix("x-triolet-") }
        // Only the query of a link counts as headers; a line break would let one stand for two.
        let amazon = inQuery.filter { $0.name.hasPrefix("x-amz-") }
        let bare =
            own
            + amazon.filter {
                header != nil || $0.name.contains(":") || ($0.name + $0.value).utf8.contains(0x0A)
            }.map(\.name)
        guard bare.isEmpty else {
            throw S3Error(
                .accessDenied,
                "There were headers present in the request which were not signed",
                [.init("HeadersNotSigned", XMLWriter.printable(bare.joined(separator: ", ")))]
            )
        }

        try Self.checkUnambiguous(target, signing: parameters)
        let time: String
        if let header {
            guard let colon = header.lastIndex(of: ":"), colon > header.index(header.startIndex, offsetBy: 4) else {
                throw .invalidArgument(
                    "AWS authorization header is invalid.  Expected AwsAccessKeyId:signature",
                    "Authorization",
                    header
                )
            }
            self.accessKey = String(header[..<colon].dropFirst(4))
            self.signature = String(header[colon...].dropFirst())
            let date = request.headers.first("x-amz-date") ?? request.headers.first("date") ?? ""
            guard let signedAt = CalendarTime(httpDate: date) else {
                throw S3Error(.accessDenied, "AWS authentication requires a valid Date or x-amz-date header")
            }
            self.validity = .signed(signedAt, text: date)
            time = request.headers.first("x-amz-date") == nil ? date : ""
        } else {
            guard let key = target["AWSAccessKeyId"], let signature = target["Signature"], let text = target["Expires"],
                let seconds = Int64(text), seconds >= 0
            else {
                throw S3Error(
                    .accessDenied,
                    "Query-string authentication requires the Signature, Expires and " + "AWSAccessKeyId parameters"
                )
            }
            // Some clients leave the plus signs of the signature unescaped.
            self.accessKey = key
            self.signature = signature.replacing(" ", with: "+")
            time = text
            self.validity = .expires(CalendarTime(seconds: seconds))
        }

        self.payload =
            try request.headers.first(PayloadHash.header).map { text throws(S3Error) in
                try PayloadHash(parsing: text)
            } ?? .unsigned
        if case .signedChunks = self.payload {
            throw .notImplemented("Signed chunks in signature version 2")
        }
        let lines =
            [
                request.method, request.headers.first("content-md5") ?? "", request.headers.first("content-type") ?? "",
                time,
            ] + Self.amazonLines(of: request.headers, and: amazon)
        self.texts = Self.resources(of: request, hostBucket: hostBucket, signing: parameters).map {
            (lines + [$0]).joined(separator: "\n")
        }
    }

    /// Parses the signature of a form for which ``isUsed(by:)`` holds.
    package init(form fields: [HeaderField]) throws(S3Error) {
        func value(_ name: String) throws(S3Error) -> String {
            guard let value = fields.first(name.lowercased()) else { throw .missingField(name) }
            return value
        }
        self.accessKey = try value("AWSAccessKeyId")
        self.signature = try value("Signature")
        self.texts = [try value("policy")]
        self.validity = .policy
        self.payload = .unsigned
    }

    /// Compares the signature, in constant time, and checks the time.
    package func verify(with secret: SecretKey, at now: CalendarTime) throws(S3Error) -> VerifiedSignature {
        let code = Base64.bytes(self.signature) ?? []
        guard
            self.texts.contains(where: {
                SHA1Code.isCode(code, for: Array($0.utf8), secret: secret.bytes)
            })
        else {
            let elements = [
                ("AWSAccessKeyId", self.accessKey), ("StringToSign", self.texts[0]),
                ("SignatureProvided", self.signature),
            ]
            throw S3Error(.signatureDoesNotMatch, nil, elements.map { .init($0, XMLWriter.printable($1)) })
        }
        // A link does not say when it was signed, so a policy on its age takes it for old.
        var signedAt = CalendarTime(seconds: 0)
        var isPresigned = false
        switch self.validity {
        case .signed(let time, let text):
            try SignatureClaim.checkSkew(of: time, text: text, at: now)
            signedAt = time
        case .expires(let end):
            guard now <= end else {
                throw S3Error(
                    .accessDenied,
                    "Request has expired",
                    [.init("Expires", end.iso8601), .init("ServerTime", now.iso8601)]
                )
            }
            isPresigned = true
        case .policy: break
        }
        return VerifiedSignature(
            version2: self.accessKey,
            payload: self.payload,
            signedAt: signedAt,
            isPresigned: isPresigned
        )
    }

    /// Refuses a query whose signed text could be that of another one.
    ///
    /// The text has the values without escapes, so the holder of a link could hide one parameter in the value of
    /// another, or cut an operation out of the name of a download.
    private static func checkUnambiguous(_ target: RequestTarget, signing parameters: Set<String>) throws(S3Error) {
        let signed = target.query.filter { parameters.contains($0.name) }
        let hidesParameter = signed.contains { item in
            item.value.utf8.split(separator: 0x26, omittingEmptySubsequences: false).dropFirst().contains {
                let name = String(decoding: $0.prefix { $0 != 0x3D }, as: UTF8.self)
                return name.isASCII && parameters.contains(name)
            }
        }
        let others = signed.map(\.name).filter { !$0.hasPrefix("response-") }
        let isRead = others.allSatisfy { $0 == "versionId" || $0 == "partNumber" }
        guard !hidesParameter, isRead || others.count == signed.count else {
            throw S3Error(.accessDenied, "Signature version 2 is ambiguous for this query. Use version 4.")
        }
    }

    /// The lines `name:value,value` of the `x-amz-` headers, and of these parameters.
    private static func amazonLines(of headers: [HeaderField], and query: [HeaderField]) -> [String] {
        let sent = Dictionary(grouping: headers.filter { $0.name.hasPrefix("x-amz-") }, by: \.name)
        return sent.merging(Dictionary(grouping: query, by: \.name)) { header, query in
            // A header that differs is signed too, because not every parameter replaces its header.
            header.map { ExactText($0.value) } == query.map { ExactText($0.value) } ? query : header + query
        }.sorted { ExactText($0.key) < ExactText($1.key) }.map {
            "\($0.key):" + $0.value.map(\.value).joined(separator: ",")
        }
    }

    /// The path with the signed parameters, in the spellings that clients sign.
    private static func resources(
        of request: SignableRequest,
        hostBucket: BucketName?,
        signing parameters: Set<String>
    ) -> [String] {
        let signed = request.target.query.filter { parameters.contains($0.name) }.sorted {
            $0.name < $1.name
        }.map { $0.value.isEmpty ? $0.name : "\($0.name)=\($0.value)" }
        let query = signed.isEmpty ? "" : "?" + signed.joined(separator: "&")
        let canonical = request.target.canonicalPath
        var paths = [
            request.sentTarget.map {
                String(decoding: $0.utf8.prefix { $0 != 0x3F }, as: UTF8.self)
            } ?? canonical, canonical,
        ]
        // boto3 signs a bucket with a slash behind it.
        if hostBucket == nil, canonical != "/", !canonical.dropFirst().contains("/") {
            paths.append(canonical + "/")
        }
        return paths.map { (hostBucket.map { "/\($0)" } ?? "") + $0 + query }
    }
}
