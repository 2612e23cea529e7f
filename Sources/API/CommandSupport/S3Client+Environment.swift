import Foundation
import OutgoingHTTP
import Platform
import S3Client
import S3Protocol

extension S3Client {

    static let noEndpoint = Failure(
        "no S3 endpoint: set AWS_ENDPOINT_URL or pass --endpoint-url (\(Self.cure))",
        .usage
    )
    private static let cure = "for a local cluster: eval \"$(triolet env)\""

    /// Creates a client with the access key and the endpoint that the AWS CLI would use; returns nil if neither is
    /// configured.
    ///
    /// Options take precedence over environment variables, and variables over the profile. The exception is an explicit
    /// `profile`, whose key takes precedence over the key in the variables. With HTTPS the client trusts the
    /// certificates in `AWS_CA_BUNDLE`, or else the system's certificates.
    init?(
        endpoint: String?,
        profile given: String?,
        environment: [String: String] = ProcessInfo.processInfo.environment
    ) throws(Failure) {
        func variable(_ names: String...) -> String? {
            names.compactMap { environment[$0] }.first { !$0.isEmpty }
        }
        let profileName = given ?? variable("AWS_PROFILE", "AWS_DEFAULT_PROFILE")
        let profile = try AWSProfile(named: profileName ?? "default", environment: environment)
        if let profileName, profile == nil {
            throw Failure("no profile \(profileName) in ~/.aws/config or ~/.aws/credentials", .usage)
        }
        guard let text = endpoint ?? variable("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL") ?? profile?["endpoint_url"]
        else {
            // No endpoint is configured. Returning nil makes the caller fall back to the local trial cluster, which is
            // right only if no credentials are configured either. A user who has named a profile or configured
            // credentials, even of a kind that this program cannot use, means another store, and gets an error instead.
            let hasKey =
                profileName != nil || profile?.hasCredentials == true
                || variable(
                    "AWS_ACCESS_KEY_ID",
                    "AWS_SECRET_ACCESS_KEY",
                    "AWS_SESSION_TOKEN",
                    "AWS_WEB_IDENTITY_TOKEN_FILE"
                ) != nil
            if hasKey { throw Self.noEndpoint }
            return nil
        }
        let url = URL(string: text)
        let isSecure = url?.scheme == "https"
        guard let url, isSecure || url.scheme == "http", let host = url.host(), ["", "/"].contains(url.path()),
            let address = SocketName("\(HTTPOrigin(host: host, port: url.port ?? (isSecure ? 443 : 80)))")
        else { throw Failure("invalid endpoint \"\(text)\" (expected for example https://s3.example.com)", .usage) }
        let usesProfile = given != nil || variable("AWS_ACCESS_KEY_ID") == nil
        func key(_ name: String) -> String? {
            usesProfile ? profile?[name.lowercased()] : variable(name)
        }
        guard let accessKey = key("AWS_ACCESS_KEY_ID"), let secret = key("AWS_SECRET_ACCESS_KEY") else {
            if usesProfile, let profileName {
                throw Failure("the profile \(profileName) lacks aws_access_key_id or aws_secret_access_key", .usage)
            }
            throw Failure("missing AWS_ACCESS_KEY_ID or AWS_SECRET_ACCESS_KEY (\(Self.cure))", .usage)
        }
        self.init(
            address,
            accessKey: accessKey,
            secretKey: Secret(secret),
            token: key("AWS_SESSION_TOKEN"),
            region: variable("AWS_REGION", "AWS_DEFAULT_REGION") ?? profile?["region"] ?? defaultRegion
        )
        guard isSecure else { return }

        let bundle = variable("AWS_CA_BUNDLE") ?? profile?["ca_bundle"]
        let certificates = try bundle.map(ArgumentFile.text)
        do { try self.http.useTLS(trusting: certificates.map { Array($0.utf8) }) } catch {
            throw Failure("cannot read the certificates of \(bundle ?? "the system")", .usage)
        }
    }
}

extension S3Client {
    package init(_ address: SocketName, accessKey: String, secretKey: Secret, token: String? = nil, region: String) {
        self.init(
            HTTPEndpoint(HTTPOrigin(host: address.host, port: address.port)),
            signer: RequestSigner(
                accessKey: accessKey,
                secret: SecretKey(secretKey.text),
                token: token,
                region: region
            ),
            userAgent: ProductVersion.userAgent,
            time: SystemTime()
        )
    }
}
