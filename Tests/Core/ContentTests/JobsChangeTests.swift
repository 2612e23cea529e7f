import Content
import Register
import StoreModel
import Testing

/// The list of jobs: limits, runners, and what is forgotten.
struct JobsChangeTests {
    /// A register that holds the list.
    private struct List {
        var value: RegisterValue?

        var jobs: [JobRecord] { get throws { try JobsRecord(body: self.value?.body).jobs } }

        @discardableResult
        mutating func apply(_ change: JobsChange) throws -> JobsChange.Outcome {
            switch try change.apply(to: self.value, ballot: .zero) {
            case .keep(let outcome): return outcome
            case .write(let body, _, _, _, let outcome):
                self.value = .first(body: body ?? [], operation: OperationID(1))
                return outcome
            case .retry: preconditionFailure("Jobs have no ceilings.")
            }
        }
    }

    private static let (first, second) = (NodeID(high: 0, low: 1), NodeID(high: 0, low: 2))

    private static func job(
        _ number: Int,
        user: String = "",
        key: String = "key",
        prefix: String = "a/",
        operation: JobDefinition.Operation = .move
    ) throws -> JobRecord {
        let bucket = try #require(BucketName("photos"))
        let definition = JobDefinition(
            operation,
            try #require(KeyPrefix(prefix, in: bucket)),
            to: operation == .move ? KeyPrefix(prefix, in: bucket) : nil
        )
        var job = JobRecord(
            id: JobID(value: UInt64(number)),
            definition: definition,
            sender: try #require(JobSender(accessKey: key, user: user)),
            buckets: (BucketID(1), BucketID(1)),
            created: HybridTime(microseconds: UInt64(number)),
            runner: Self.first
        )
        if operation == .import { job.run = ImportRun(.copy) }
        return job
    }

    @Test("A user has four active jobs, and no key takes the last places of the administrator")
    func limits() throws {
        var list = List()
        for number in 0..<4 { try list.apply(.create(Self.job(number, user: "ada"))) }
        #expect(try list.apply(.create(Self.job(4, user: "ada"))) == .userLimit)
        for number in 4..<28 { try list.apply(.create(Self.job(number, user: "user \(number)"))) }
        #expect(try list.apply(.create(Self.job(28, user: "bob"))) == .clusterLimit)
        for number in 28..<30 { try list.apply(.create(Self.job(number))) }
        #expect(try list.apply(.create(Self.job(30))) == .clusterLimit)
        for number in 30..<32 { try list.apply(.create(Self.job(number, key: ""))) }
        #expect(try list.apply(.create(Self.job(32, key: ""))) == .clusterLimit)
        #expect(try list.jobs.count == Limit.activeJobs)
    }

    @Test("A job with a generation ignores the clocks, also after it was stored")
    func generation() throws {
        var job = try Self.job(5)
        let (earlier, later) = (HybridTime(microseconds: 4), HybridTime(microseconds: 6))
        #expect(job.precedesChange(since: 0, at: later) && !job.precedesChange(since: 7, at: earlier))
        job.generation = 7
        let stored = try JobRecord(decoding: job.encoded)
        #expect(stored == job)
        #expect(stored.precedesChange(since: 7, at: earlier) && !stored.precedesChange(since: 6, at: later))
    }

    @Test("A claim needs the revision that it has seen, and ends the updates of the old runner")
    func claims() throws {
        var list = List()
        let job = try Self.job(1)
        try list.apply(.create(job))
        try list.apply(.update(job))
        #expect(try list.apply(.claim(job.id, revision: 0, by: Self.second)) == .refused)
        try list.apply(.claim(job.id, revision: 1, by: Self.second))
        #expect(try list.apply(.update(job)) == .refused)
        #expect(try list.jobs.map(\.runner) == [Self.second])
    }

    @Test("An update keeps a cancellation, and an ended job never changes")
    func cancellation() throws {
        var list = List()
        var job = try Self.job(1)
        try list.apply(.create(job))
        try list.apply(.cancel(job.id))
        try list.apply(.update(job))
        #expect(try list.jobs[0].isCancelling)
        job.end(as: .cancelled)
        try list.apply(.update(job))
        #expect(try list.apply(.update(Self.job(1))) == .refused)
        #expect(try list.apply(.claim(job.id, revision: 2, by: Self.second)) == .refused)
    }

    @Test("Many jobs of one user push out neither an active job nor the report of another user")
    func forgetting() throws {
        var list = List()
        try list.apply(.create(Self.job(0, user: "ada")))
        for number in 1...(Limit.jobs + 10) {
            var job = try Self.job(number, user: number == 1 ? "bob" : "ada")
            try list.apply(.create(job))
            job.end(as: .done)
            try list.apply(.update(job))
        }
        #expect(try list.jobs.count == Limit.jobs)
        #expect(try list.jobs.prefix(3).map(\.id.value) == [0, 1, 13])
    }

    @Test("Later jobs do not push out the last run of an import if that has failed")
    func failedImport() throws {
        var list = List()
        for number in 0...(Limit.jobs + 10) {
            var job = try Self.job(number, user: "ada", operation: number < 2 ? .import : .move)
            try list.apply(.create(job))
            job.end(as: .failed, failure: .quotaExceeded)
            try list.apply(.update(job))
        }
        #expect(try list.jobs.prefix(2).map(\.id.value) == [1, 12])
    }

    @Test("The largest jobs fit into one value, and are decoded as they were encoded")
    func largest() throws {
        let long = String(repeating: "k", count: Limit.keyBytes)
        let key = try #require(ObjectKey(long))
        var job = try Self.job(1, prefix: long)
        let value = String(repeating: "v", count: JobSender.textBytesMax / JobSender.attributesMax)
        job.sender = try #require(
            JobSender(
                accessKey: "",
                user: "",
                context: .init(repeating: .init(name: "", value: value), count: JobSender.attributesMax)
            )
        )
        (job.position, job.page) = (key.bytes, JobRecord.Page(last: key, count: KeyCount()))
        for _ in 0..<200 { job.progress.report(.accessDenied, of: key) }
        #expect(job.progress.report.count == 16)
        let record = JobsRecord(.init(repeating: job, count: Limit.jobs))
        #expect(record.encoded.count < 3_900_000)
        #expect(try JobsRecord(decoding: record.encoded) == record)
    }

    @Test("Skipped keys leave half of the report to failures")
    func report() throws {
        var progress = JobProgress()
        let key = try #require(ObjectKey("k"))
        for problem in [JobProblem.targetExists, .sourceChanged] {
            for _ in 0..<200 { progress.report(problem, of: key) }
        }
        #expect(progress.report.count { $0.problem == .sourceChanged } == 50)
    }

    @Test(
        "Prefixes overlap if one begins with the other",
        arguments: [
            ("a/", "a/b/", true), ("a/b", "a", true), ("", "a/", true), ("a/", "a/", true), ("a/", "ab/", false),
        ]
    )
    func overlap(source: String, target: String, overlaps: Bool) throws {
        let (bucket, other) = (try #require(BucketName("photos")), try #require(BucketName("other")))
        let from = try #require(KeyPrefix(source, in: bucket))
        var definition = JobDefinition(.copy, from, to: KeyPrefix(target, in: bucket))
        #expect(definition.overlaps == overlaps)
        definition.isSingleKey = true
        #expect(definition.overlaps == (source == target))
        #expect(!JobDefinition(.copy, from, to: KeyPrefix(target, in: other)).overlaps)
    }
}
