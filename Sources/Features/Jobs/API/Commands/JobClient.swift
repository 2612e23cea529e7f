import AdminAPI
package import CommandSupport
import S3Client
import S3Protocol

/// Sends the requests that start, watch and cancel jobs to the S3 port.
package struct JobClient {
    /// How long the command that watches a job keeps retrying while the endpoint is unreachable.
    private static let outageMax = Duration.seconds(60)
    private static let subresource = "triolet-job"

    let session: S3Session

    package init(session: S3Session) { self.session = session }

    private var s3: S3Client { self.session.client }

    /// Starts a job on a bucket; `elements` are the children of the XML element `Job`.
    ///
    /// The message of an error names the `subject`.
    package func start(
        in bucket: String,
        elements: [(name: String, text: String)],
        about subject: String
    ) async throws -> JobStatus {
        let body = XMLWriter.document("Job") { writer in
            for element in elements { writer.element(element.name, element.text) }
        }
        var request = S3Request(.post, bucket)
        request.body = .document(body)
        request.query = [(Self.subresource, "")]
        let doubt = "; `triolet job list` shows whether the job runs"
        return try Self.job(try await self.s3.document(for: request, about: subject, doubt: doubt))
    }

    /// Waits a few seconds at most until a job has counted its first keys, or has found that it has no key.
    package func counted(_ started: JobStatus) async throws -> JobStatus {
        var job = started
        for _ in 0..<100 where job.total.keys == 0 && !job.hasEnded {
            try await Task.sleep(for: .milliseconds(20))
            // An error of this request is ignored: the job is running, so the command must still print its id.
            guard let node = try? await self.send(S3Request(.get, ""), job: job.id) else { break }
            job = try Self.job(node)
        }
        return job
    }

    func jobs() async throws -> [JobStatus] {
        let list = try await self.send(S3Request(.get, ""), job: "")
        guard list.name == "ListJobsResult" else { throw S3Options.otherServer }
        return try list.children.map(Self.job)
    }

    /// Finds the one job whose id begins with `prefix`, and returns its full id.
    func id(beginningWith prefix: String) async throws -> String {
        let ids = try await self.jobs().map(\.id).filter { !prefix.isEmpty && $0.hasPrefix(prefix) }
        guard ids.count == 1 else {
            throw Failure(
                ids.isEmpty ? "no such job: \(prefix)" : "ambiguous id \(prefix): \(ids.count) jobs match",
                .notFound
            )
        }
        return ids[0]
    }

    func cancel(_ id: String) async throws {
        _ = try await self.send(S3Request(.delete, ""), job: id)
    }

    /// Shows the progress of a job until it ends, and then its result.
    @discardableResult
    package func watch(_ id: String, asJSON: Bool) async throws -> JobStatus {
        let job = try await self.follow(id)
        for text in job.report where !asJSON { Terminal.printError("triolet: \(text)") }
        Terminal.print(asJSON ? try AdminOption.encode(job) : job.result)
        return job
    }

    /// Shows the progress and the warnings of a job, and returns its last status.
    package func follow(_ id: String) async throws -> JobStatus {
        let line = ProgressLine()
        defer { line.clear() }
        var pause = Duration.milliseconds(20)
        var answered = ContinuousClock.now
        var hasWarned = false
        var shownWarnings = 0
        while true {
            do {
                let job = try Self.job(try await self.send(S3Request(.get, ""), job: id))
                answered = .now
                for warning in job.warnings.dropFirst(shownWarnings) {
                    line.clear()
                    Terminal.warn(warning)
                    shownWarnings += 1
                }
                line.show("\(id.prefix(8)) \(job.progress)")
                if job.hasEnded { return job }
            } catch let failure {
                guard failure.kind == .degraded else { throw failure }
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
            self.session.renew()
        }
    }

    private static func job(_ node: XMLNode) throws(Failure) -> JobStatus {
        guard let job = JobStatus(node) else { throw S3Options.otherServer }
        return job
    }

    private func send(_ request: S3Request, job id: String) async throws(Failure) -> XMLNode {
        var request = request
        request.query = [(Self.subresource, id)]
        return try await self.s3.document(for: request)
    }
}
