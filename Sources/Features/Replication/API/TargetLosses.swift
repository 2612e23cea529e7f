import Coordinator
import MetadataClient
import ObjectStore
import Replication
import Runtime
import S3Client
import StoreModel

/// What the objects of one bucket would lose at another store, by a ``TargetTrial`` and a search of the bucket.
struct TargetLosses {
    private static let searchTime = Duration.seconds(10)
    private static let parallelReads = 32

    /// Losses that need a confirmation.
    private(set) var risks: [String] = []
    private(set) var warnings: [String] = []

    init() {}

    init(of bucket: BucketName, in store: Coordinator, at target: ReplicationTarget, _ s3: S3Target) async throws {
        let name = ".triolet-trial-" + String(store.metadata.environment.random.next(), radix: 16)
        let trial: TargetTrial
        do {
            let key = String(decoding: target.prefix, as: UTF8.self) + name
            trial = try await TargetTrial(of: s3, bucket: target.bucket, key: key)
        } catch {
            let failure = "the trial of what \(target) can store has failed: \(error)"
            // Another attempt may show losses, whereas a refusal stays.
            if error.problem == .sourceUnavailable { self.risks = [failure] } else { self.warnings = [failure] }
            return
        }
        if !trial.keepsMarks {
            self.risks.append(
                "\(target) drops user metadata or computes other ETags, so no remote copy can be updated or deleted"
            )
        }
        guard !trial.dropped.isEmpty else { return }
        let lack = "\(target) does not store \(trial.dropped.map(\.name).joined(separator: ", "))"
        self.warnings.append("\(lack), so remote copies have none")
        if let finding = try await Self.search(bucket, in: store, for: trial.dropped) {
            self.risks.append("\(lack), and \(finding)")
        }
    }

    /// Says which object has one of the attributes; nil if none has.
    private static func search(
        _ bucket: BucketName,
        in store: Coordinator,
        for attributes: [TargetTrial.Attribute]
    ) async throws -> String? {
        let environment = store.metadata.environment
        let start = environment.time.now
        var request = ListVersionsRequest(bucket: bucket)
        var count = 0
        repeat {
            guard environment.time.now.elapsed(since: start) < Self.searchTime else {
                return "only the first \(count) versions of \(bucket) are known to have none"
            }
            let page = try await store.listVersions(request)
            let versions = page.entries.compactMap { entry -> ListedVersion? in
                if case .version(let version) = entry, !version.isMarker { version } else { nil }
            }
            let found = await environment.background.map(versions, width: Self.parallelReads) { version -> String? in
                let object = try? await store.open(ObjectName(bucket, version.key), version: version.name).summary
                guard let object, let attribute = attributes.first(where: { $0.isSet(object) }) else { return nil }
                return "\(version.key.description.debugDescription) has \(attribute.name)"
            }
            for case let finding?? in found { return finding }
            count += versions.count
            request.after = page.next
        } while request.after != nil
        return nil
    }
}
