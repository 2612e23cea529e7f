import AdminAPI
import ArgumentParser
import Configuration
import Cryptography
import NIOCore
import NIOSSL
import S3Client
import S3Protocol

/// The options of commands on jobs, and their requests to the S3 port.
struct JobClient: ParsableArguments {
    /// How long a watched job may be out of reach.
    private static let outageMax = Duration.seconds(60)
    private static let subresource = "triolet-job"

    @Option(help: "The URL of the S3 port. Default: AWS_ENDPOINT_URL.")
    var endpoint: String?

    /// Starts a job on a bucket; `elements` are those of the document `Job`.
    func start(in bucket: String, elements: [(name: String, text: String)]) async throws
        -> JobStatus
    {
        let body = XMLWriter.document("Job") { writer in
            for element in elements { writer.element(element.name, element.text) }
        }
        var request = S3Request("POST", bucket)
        request.body = ByteBuffer(bytes: body)
        request.bodyHash = Digest.sha256(of: body)
        return try Self.job(try await self.send(request, job: ""))
    }

    func jobs() async throws -> [JobStatus] {
        let list = try await self.send(S3Request("GET", ""), job: "")
        guard list.name == "ListJobsResult" else { throw Self.otherServer }
        return try list.children.map(Self.job)
    }

    /// The id of the one job that begins with `prefix`.
    func id(beginningWith prefix: String) async throws -> String {
        let ids = try await self.jobs().map(\.id).filter { !prefix.isEmpty && $0.hasPrefix(prefix) }
        guard ids.count == 1 else {
            throw Failure(
                ids.isEmpty
                    ? "no such job: \(prefix)" : "ambiguous id \(prefix): \(ids.count) jobs match",
                .notFound
            )
        }
        return ids[0]
    }

    func cancel(_ id: String) async throws {
        _ = try await self.send(S3Request("DELETE", ""), job: id)
    }

    /// Shows the progress of a job until it ends, and then its result.
    @discardableResult
    func watch(_ id: String, asJSON: Bool) async throws -> JobStatus {
        let line = ProgressLine()
        defer { line.clear() }
        var pause = Duration.milliseconds(20)
        var answered = ContinuousClock.now
        var hasWarned = false
        while true {
            do {
                let job = try Self.job(try await self.send(S3Request("GET", ""), job: id))
                answered = .now
                line.show("\(id.prefix(8)) \(job.progress)")
                if job.hasEnded {
                    line.clear()
                    for text in job.report where !asJSON { Terminal.printError("triolet: \(text)") }
                    Terminal.print(asJSON ? try AdminOption.encode(job) : job.result)
                    return job
                }
            } catch let failure as Failure where failure.kind == .degraded {
                guard .now - answered < Self.outageMax else {
                    throw Failure("\(failure); the job goes on: triolet job watch \(id)", .degraded)
                }
                if !hasWarned {
                    line.clear()
                    Terminal.printError("triolet: \(failure); job \(id) goes on, waiting")
                    hasWarned = true
                }
            }
            try await Task.sleep(for: pause)
            pause = min(pause * 1.5, .milliseconds(250))
        }
    }

    private static let otherServer = Failure(
        "unexpected response: is the endpoint one of Triolet 0.3.0 or later?"
    )

    private static func job(_ node: XMLNode) throws(Failure) -> JobStatus {
        guard let job = JobStatus(node) else { throw Self.otherServer }
        return job
    }

    private func send(_ request: S3Request, job id: String) async throws(Failure) -> XMLNode {
        var client = try S3Client(endpoint: self.endpoint)
        client.idleTimeout = .seconds(30)
        var request = request
        request.query = [(Self.subresource, id)]
        // A request to start a job may take effect without an answer.
        let doubt =
            request.method == "POST" ? "; `triolet job list` shows whether the job runs" : ""
        let text: String
        do {
            text = try await client.send(request).text
        } catch let failure as S3Failure {
            let kind: Failure.Kind =
                switch failure.status {
                case 404: .notFound
                case 400, 403: .usage
                case 500, 502...504: .degraded
                default: .failed
                }
            throw Failure("\(failure)\(failure.status == 500 ? doubt : "")", kind)
        } catch HTTPClientError.notConnected(let origin, let reason) {
            throw Failure("cannot connect to \(origin): \(reason)", .degraded)
        } catch NIOSSLError.handshakeFailed {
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
        guard let node = try? XMLNode(parsing: Array(text.utf8), limits: .none) else {
            throw Self.otherServer
        }
        return node
    }
}
