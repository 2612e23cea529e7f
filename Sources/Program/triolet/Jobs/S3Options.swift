import ArgumentParser
import NIOCore
import NodeProcess
import NodeSettings
import OutgoingHTTP
import S3Client
import S3Protocol

/// The options of all commands on `s3://` addresses, and their requests to the S3 port.
struct S3Options: ParsableArguments {
    static let otherServer = Failure(
        "unexpected response: is the endpoint one of Triolet 0.3.0 or later?"
    )

    @Option(
        name: [.customLong("endpoint-url"), .customLong("endpoint")],
        help: ArgumentHelp(
            "The URL of the S3 port. Default: AWS_ENDPOINT_URL, or that of the profile.",
            valueName: "url"
        )
    )
    var endpoint: String?

    @Option(help: "The profile in ~/.aws with the key and the endpoint. Default: AWS_PROFILE.")
    var profile: String?

    /// Sends a request, and returns the document of its response.
    ///
    /// - Parameters:
    ///   - request: The request.
    ///   - subject: The address that a refusal names, unless the server names a bucket.
    ///   - doubt: Ends an error after which the request may have taken effect.
    /// - Returns: the root element.
    /// - Throws: a failure whose exit code follows from the status.
    func send(_ request: S3Request, about subject: String? = nil, doubt: String = "")
        async throws(Failure) -> XMLNode
    {
        var client = try S3Client(endpoint: self.endpoint, profile: self.profile)
        client.http.idleTimeout = .seconds(30)
        let response: S3Response
        do {
            response = try await client.send(request)
        } catch let failure as S3Failure {
            if failure.code.isEmpty, failure.status == 404 { throw Self.otherServer }
            let kind: Failure.Kind =
                switch failure.status {
                case 404: .notFound
                case 403 where failure.code == "RollbackInProgress": .failed
                case 400, 403: .usage
                case 500, 502...504: .degraded
                default: .failed
                }
            let place = (failure.bucket.map { "s3://\($0)" } ?? subject).map { "\($0): " } ?? ""
            throw Failure(
                LogRecord.printable(place) + "\(failure)\(failure.status == 500 ? doubt : "")",
                kind
            )
        } catch HTTPFailure.notConnected(let origin, let reason) {
            throw Failure("cannot connect to \(origin): \(reason)", .degraded)
        } catch HTTPFailure.untrusted {
            throw Failure(
                "no TLS connection to \(client.origin); for a private authority set AWS_CA_BUNDLE",
                .usage
            )
        } catch {
            throw Failure(
                "no response from \(client.origin): \(PlainError.text(error))\(doubt)",
                .degraded
            )
        }
        guard let node = try? response.document() else { throw Self.otherServer }
        return node
    }
}
