package import Content
package import ObjectStore
import Register
package import Runtime
package import StoreModel

extension MetadataClient {
    /// Pause between two measurements for quotas.
    package static let quotaInterval = Duration.seconds(1)

    /// All quotas, sorted by subject.
    package func quotas() async throws(ClusterError) -> [Quota] {
        guard let body = try await self.read(.quotas).body else { return [] }
        return try self.records.decoding(.quotas) { try QuotasRecord(decoding: body).quotas }
    }

    /// Replaces the quota of a subject; each node applies it from its next measurement on.
    ///
    /// - Returns: false if there are ``Limit/quotas`` others.
    package func set(_ quota: Quota) async throws(ClusterError) -> Bool {
        try await self.writer.change(.quotas, QuotasChange(quota)).outcome
    }

    /// Sets the limit of bytes that `mc admin` has chosen for a bucket.
    ///
    /// - Precondition: no member runs release 0.2.0.
    package func delegate(_ bytes: UInt64?, of bucket: BucketName) async throws(ClusterError)
        -> DelegatedQuotaChange.Outcome
    {
        try await self.writer.change(.quotas, DelegatedQuotaChange(of: bucket, bytes: bytes)).outcome
    }

    /// Reads the quotas and measures the sizes of their subjects; one call at a time.
    ///
    /// - Throws: if either is not available. The last ones stay in force then.
    package func measureQuotas() async throws(ClusterError) {
        self.quotaLedger.beginMeasurement()
        let quotas = try await self.quotas().filter(\.limitsSizes)
        var sizes: [QuotaSubject: Usage]?
        defer { self.quotaLedger.endMeasurement(quotas, sizes: sizes) }
        guard !quotas.isEmpty else { return }
        let limited = Set(quotas.map(\.subject))
        let buckets = try await self.listing().readableBuckets().buckets.map { name, record in
            (record: record, subjects: QuotaLedger.subjects(of: name, record: record))
        }.filter { !limited.isDisjoint(with: $0.subjects) }
        // The jobs are read before the sizes, so a fork that has ended is measured in full.
        let jobs = buckets.contains { $0.record.state == .filling } ? try await self.jobs() : []
        let measured = try await self.usage(of: buckets.map(\.record.id)).buckets
        var sums: [QuotaSubject: Usage] = [:]
        for (bucket, var usage) in zip(buckets, measured) {
            if let job = jobs.restoring(bucket.record.id), job.definition.operation == .fork, job.state == .running {
                // A fork counts with all that it is going to have (rule RESTORE-5).
                let total = QuotaLedger.Amount(job.progress.total)
                usage.bytes = total.bytes
                usage.objects = total.objects
            }
            for subject in bucket.subjects { sums[subject, default: .zero] += usage }
        }
        sizes = sums
    }
}

/// Measures the sizes that quotas limit, once a second.
package struct QuotaWorker: Worker {
    package let name = "measure-quotas"
    private let metadata: MetadataClient

    package init(_ metadata: MetadataClient) { self.metadata = metadata }

    /// The node is not ready before the first measurement, so that one is repeated sooner.
    package var retryPauseMax: Duration {
        self.metadata.quotaLedger.isInitialized ? MetadataClient.quotaInterval : .milliseconds(100)
    }

    package func step() async throws -> NextStep {
        try await self.metadata.measureQuotas()
        return .after(self.retryPauseMax)
    }
}
