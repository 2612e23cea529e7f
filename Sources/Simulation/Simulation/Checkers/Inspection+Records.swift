import Content
import NIOCore
import ObjectStore
import PeerProtocol
import StoreModel
import Wire

/// What is stored outside of the records of keys: archive pages, and uploads.
extension Inspection {
    /// The registers of the run's keys, and after them those of the versioned bucket.
    func registers(keys: Int) async -> [(key: Int, register: RegisterKey)] {
        var registers: [(key: Int, register: RegisterKey)] = []
        if let bucket = await self.bucket() {
            registers += (0..<keys).map { ($0, .object(bucket, self.cluster.name($0).key)) }
        }
        if let bucket = await self.bucket(VersionWorkload.copies.bucket.name) {
            let names = VersionWorkload.keys + [VersionWorkload.copies]
            registers += names.enumerated().map { (keys + $0, .object(bucket, $1.key)) }
        }
        if let bucket = await self.bucket(LockClient.bucket) {
            let first = keys + VersionWorkload.keys.count
            registers += (1...LockClient.writers).map {
                (first + $0, .object(bucket, LockClient.key(of: $0).key))
            }
        }
        for name in SnapshotClient.buckets {
            guard let bucket = await self.bucket(name) else { continue }
            let first = keys + registers.count
            registers += SnapshotClient.keys.enumerated().map { (first + $0, .object(bucket, $1)) }
        }
        let replicated = [ReplicationClient.bucket, ReplicationClient.otherBucket].map { bucket in
            ReplicationClient.all.filter { $0.bucket.name == bucket }
        }
        for names in [EventClient.names, PointClient.rewritten, AppendClient.logs + AppendClient.copies] + replicated {
            guard let bucket = await self.bucket(names[0].bucket.name) else { continue }
            let first = keys + registers.count
            registers += names.enumerated().map {
                (first + $0, .object(bucket, $1.key))
            }
        }
        return registers
    }

    /// All pages of a key and their live versions; checks that numbers descend across the pages.
    func archive(of record: ObjectRecord) async -> (pages: [PageReference], versions: [Version]) {
        guard let root = record.archive else { return ([], []) }
        var pages = [PageReference]()
        var versions = [Version]()
        var stack = Array(root.pages.reversed())
        while let reference = stack.popLast() {
            pages.append(reference)
            switch await self.page(reference)?.entries {
            case .pages(let below)?: stack += below.reversed()
            case .versions(let found)?: versions += found
            // Replaced meanwhile, or lost: clients find out which.
            case nil: break
            }
        }
        let isOrdered = zip(versions, versions.dropFirst()).allSatisfy { $0.sequence > $1.sequence }
        if !isOrdered || Set(versions.map(\.id)).count < versions.count {
            self.history.report(Violation(.wrongVersions, "pages have the numbers \(versions.map(\.sequence))"))
        }
        return (pages, versions.filter { !root.masks.contains($0.sequence) && record[$0.name] == nil })
    }

    private func page(_ reference: PageReference) async -> ArchivePage? {
        for member in self.cluster.members {
            guard
                case .blocks(let slice)? = await self.request(
                    member,
                    .readChunk(reference.segment.chunk(0), blocks: nil)
                ), let content = try? slice.content()
            else { continue }
            return try? ArchivePage(decoding: Array(content.readableBytesView))
        }
        return nil
    }

    /// Uploads that are not closed by the chosen value, each with its register.
    func openUploads() async -> [(register: RegisterKey, upload: Upload)] {
        var open: [(register: RegisterKey, upload: Upload)] = []
        for register in self.keys(where: { if case .upload = $0 { true } else { false } }) {
            guard let record = try? UploadRecord(await self.chosen(register)), !record.isClosed else { continue }
            open.append((register, record.upload))
        }
        return open
    }
}
