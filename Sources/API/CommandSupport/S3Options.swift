import ArgumentParser
import NIOCore
import OutgoingHTTP
package import S3Client
package import S3Protocol

/// The options of all commands on `s3://` addresses.
package struct S3Options: ParsableArguments {
    package static let otherServer = Failure("unexpected response: is the endpoint one of Triolet 0.3.0 or later?")

    @Option(
        name: [.customLong("endpoint-url"), .customLong("endpoint")],
        help: ArgumentHelp(
            "The URL of the S3 port. Default: AWS_ENDPOINT_URL, or that of the profile.",
            valueName: "url"
        )
    ) var endpoint: String?

    @Option(help: "The profile in ~/.aws with the key and the endpoint. Default: AWS_PROFILE.") var profile: String?

    package init() {}

    /// Opens a session with the configured key and endpoint.
    ///
    /// If neither is configured, the session is with the trial cluster.
    package func session() throws(Failure) -> S3Session {
        guard let client = try S3Client(endpoint: self.endpoint, profile: self.profile) else {
            guard let trial = try CommandContext.localNodes?.trialSession() else { throw S3Client.noEndpoint }
            return trial
        }
        return S3Session(client) { [endpoint = self.endpoint, profile = self.profile] in
            // The renewal reads the profile again, which may have been edited in the meantime. The new client is
            // discarded if its endpoint differs, so that the rest of a transfer cannot go to another store. It also
            // keeps the TLS settings of the original client.
            guard var renewed = try? S3Client(endpoint: endpoint, profile: profile), renewed.origin == client.origin
            else { return nil }
            renewed.http = client.http
            return renewed
        }
    }
}

extension S3Client {
    /// Sends a request, and returns the XML document of its response.
    ///
    /// - Parameters:
    ///   - request: The request.
    ///   - subject: The address that is put before the message of an S3 error. If the error names a bucket, that bucket
    ///     is used instead.
    ///   - doubt: Text that is appended to the error message if the request may have taken effect despite the error,
    ///     that is, after status 500 or when no response has arrived.
    /// - Returns: the root element.
    /// - Throws: a failure whose exit code follows from the status.
    package func document(
        for request: S3Request,
        about subject: String? = nil,
        doubt: String = ""
    ) async throws(Failure) -> XMLNode {
        var client = self
        client.http.idleTimeout = .seconds(30)
        let response: S3Response
        do { response = try await client.sendUntilAdmitted(request) } catch {
            throw self.failure(error, about: subject, doubt: doubt)
        }
        guard let node = try? response.document() else { throw S3Options.otherServer }
        return node
    }

    /// Repeats a request after `SlowDown`, which says that nothing was written.
    private func sendUntilAdmitted(_ request: S3Request) async throws -> S3Response {
        for _ in 0..<RefusedRequest.retries {
            do { return try await self.send(request) } catch let failure as S3Failure where failure.code == "SlowDown" {
                await RefusedRequest.pause()
            }
        }
        return try await self.send(request)
    }

    /// Converts the error of an S3 request into a `Failure` with a message and an exit code.
    ///
    /// `subject` is put before the message of an S3 error that names no bucket. `doubt` is appended if the request may
    /// have taken effect nevertheless: after the status 500, or if no response arrived.
    package func failure(_ error: any Error, about subject: String? = nil, doubt: String = "") -> Failure {
        switch error {
        case let failure as S3Failure:
            if failure.code.isEmpty, failure.status == 404 { return S3Options.otherServer }
            let kind: Failure.Kind =
                switch failure.status {
                case 404: .notFound
                case 403 where ["QuotaExceeded", "RollbackInProgress"].contains(failure.code):
                    .failed
                case 400, 403: .usage
                case 500, 502...504: .degraded
                default: .failed
                }
            let place = (failure.bucket.map { "s3://\($0)" } ?? subject).map { "\($0): " } ?? ""
            return Failure(Terminal.printable(place) + "\(failure)\(failure.status == 500 ? doubt : "")", kind)
        case HTTPFailure.notConnected(let origin, let reason):
            return Failure("cannot connect to \(origin): \(reason)", .degraded)
        case HTTPFailure.untrusted:
            return Failure("no TLS connection to \(self.origin); for a private authority set AWS_CA_BUNDLE", .usage)
        default:
            return Failure("no response from \(self.origin): \(PlainError.text(error))\(doubt)", .degraded)
        }
    }
}
