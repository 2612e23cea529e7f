import Administration
import ArgumentParser
import CommandSupport
import Glibc
import JobsAPI
import NodeSettings
import Platform
import S3Client
import SnapshotsAPI
import StoreModel

/// Uploads a folder, copies it by one request, takes a snapshot, deletes it, and rolls back.
///
/// After each step the objects are read back and compared with the files. Each run has a new bucket, so the deletion
/// and the rollback cannot reach anything that the user has stored.
struct FolderDemo {
    /// The SHA-256 of each file, by its path in the folder.
    private typealias Hashes = [ExactText: [UInt8]]

    let cluster: LocalCluster
    let path: String

    /// - Throws: if a step fails, or objects and files differ.
    func run(in bucket: String) async throws {
        try await self.cluster.client(1).createBucket(bucket)
        let admin = try AdminOption.parse(["--admin", "\(self.cluster.plan.admin(1))"])
        let progress = TransferProgress(operation: "upload")
        let upload = Upload(
            client: TransferClient(S3Session(self.cluster.client(1)), bucket: bucket),
            path: self.path,
            target: "folder/",
            isRecursive: true
        )
        let files = try await self.hashes(ofFilesIn: upload)
        let count = files.count == 1 ? "1 file" : "\(files.count) files"
        let equal = "\(count) equal"
        try await upload.count(into: progress)

        var time = try await self.measure { try await upload.run(recordingIn: progress) }
        progress.line.clear()
        if let failure = progress.lastFailure { throw failure }
        let size = ByteSize.text(bytes: progress.report.done.bytes)
        Demo.say("PUT", "\(bucket)/folder/", "\(count), \(size)", in: time)

        let target = [("TargetBucket", bucket), ("TargetPrefix", "copy/")]
        time = try await self.measure { try await self.runJob("Copy", in: bucket, with: target) }
        try await self.compare("copy/", in: bucket, with: files)
        Demo.say("COPY", "\(bucket)/copy/", "by one request: \(equal)", in: time)

        let snapshot = "\(bucket)--before"
        time = try await self.measure {
            try await admin.outlasting {
                let request = NewSnapshot(name: "before")
                _ = try await admin.send(request, to: SnapshotsFeature.createSnapshot, of: bucket)
            }
        }
        try await self.compare("folder/", in: snapshot, with: files)
        Demo.say("SNAPSHOT", snapshot, "of the whole bucket: \(equal)", in: time)

        time = try await self.measure { try await self.runJob("Delete", in: bucket, with: []) }
        try await self.compare("folder/", in: bucket, with: [:])
        Demo.say("DELETE", "\(bucket)/folder/", "by one request: 0 files left", in: time)

        time = try await self.measure {
            let request = RollbackRequest(snapshot: "before")
            let started = try await admin.send(request, to: SnapshotsFeature.rollBack, of: bucket)
            let job = try await admin.follow(started.response, writingTo: bucket)
            guard job.state == "done" else { throw Failure(job.failure ?? job.state) }
        }
        try await self.compare("folder/", in: bucket, with: files)
        Demo.say("ROLLBACK", "\(bucket)/folder/", "to the snapshot: \(equal)", in: time)
    }

    /// Times a step on an idle cluster: jobs slow down for half a second after a client's request.
    private func measure(_ step: () async throws -> Void) async throws -> Duration {
        try await Task.sleep(for: .milliseconds(550))
        return try await ContinuousClock().measure(step)
    }

    /// Runs a job on the uploaded folder, and waits for its end.
    private func runJob(_ operation: String, in bucket: String, with target: [(String, String)]) async throws {
        let jobs = JobClient(session: S3Session(self.cluster.client(1)))
        let elements = [("Operation", operation), ("Prefix", "folder/")] + target
        let started = try await jobs.start(in: bucket, elements: elements, about: bucket)
        let job = try await jobs.follow(started.id)
        guard job.isSuccess else { throw Failure(job.report.joined(separator: "; ")) }
    }

    private func hashes(ofFilesIn upload: Upload) async throws -> Hashes {
        var hashes: Hashes = [:]
        try await upload.forEachItem { item in
            guard item.bytes != nil, item.name.utf8.last != 0x2F else { return }
            let path = item.name.utf8.dropFirst(KeyPrefix.folder(self.path).utf8.count)
            hashes[ExactText(String(decoding: path, as: UTF8.self))] = try DemoContent(file: item.name).hash()
        }
        return hashes
    }

    /// Reads all objects of a folder through the last node; throws unless they are the files.
    private func compare(_ prefix: String, in bucket: String, with files: Hashes) async throws {
        let session = S3Session(self.cluster.client(self.cluster.plan.nodes))
        let client = TransferClient(session, bucket: bucket)
        var paths: [String] = []
        try await client.list(prefix) { path, _ in
            if (prefix + path).utf8.last != 0x2F { paths.append(path) }
        }
        let objects = try await paths.concurrentMap { path in
            let hash = try await client.retrying { _ in
                try await client.s3.sha256(of: prefix + path, in: bucket)
            }
            return (ExactText(path), hash)
        }
        guard Dictionary(uniqueKeysWithValues: objects) == files else {
            throw Failure("wrong content: s3://\(bucket)/\(prefix) differs from \(self.path)")
        }
    }
}
