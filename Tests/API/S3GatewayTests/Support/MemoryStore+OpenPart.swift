import ObjectStore
import StoreModel

extension MemoryStore {
    /// Records the parts from which the newest version of an object was completed.
    func keepParts(_ parts: [PartSummary], of upload: UploadName, _ algorithm: Checksum.Algorithm?) {
        let list = parts.map { part in
            PartList.Part(
                number: part.number,
                size: part.size,
                etag: part.etag,
                checksum: part.checksums.first { $0.algorithm == algorithm }
            )
        }
        self.change(upload.object) { $0[0].upload = (upload.id, PartList(list)) }
    }

    func openPart(_ number: PartNumber, of upload: UploadName) async throws(ClusterError) -> FoundPart {
        _ = try self.objects(upload.object.bucket.name)
        if let open = self.uploads[upload.id], "\(open.object)" == "\(upload.object)" {
            let whole = FoundPart.Whole.upload(open.summary)
            guard let part = open.parts[number] else { return FoundPart(whole, .absent) }
            let summary = part.summary
            return FoundPart(whole, .part(self.readable(summary.etag, part.content, summary.checksums)))
        }
        let versions = self.tree[upload.object.bucket.name]?[upload.object.key] ?? []
        guard let object = versions.first(where: { $0.upload?.id == upload.id }) else {
            throw ClusterError(.uploadNotFound, "find \(upload)")
        }
        let whole = FoundPart.Whole.object(object.summary)
        guard let parts = object.upload?.parts else { return FoundPart(whole, .unknown) }
        guard let index = parts.index(of: number) else { return FoundPart(whole, .absent) }
        let range = parts.range(at: index)
        let content = Array(object.content[Int(range.lowerBound)..<Int(range.upperBound)])
        let part = parts[index]
        return FoundPart(whole, .part(self.readable(part.etag, content, part.checksum.map { [$0] } ?? [])))
    }

    private func readable(_ etag: String, _ content: [UInt8], _ checksums: [Checksum]) -> ReadablePart {
        let summary = ObjectSummary(
            version: VersionID(high: 0, low: 0),
            etag: etag,
            size: UInt64(content.count),
            storageClass: .standard,
            modified: self.time,
            metadata: ObjectMetadata(),
            checksums: checksums
        )
        let object = OpenMemory(object: Object(summary: summary, content: content), reads: self.reads)
        return ReadablePart(
            etag: etag,
            size: summary.size,
            modified: summary.modified,
            checksums: checksums,
            reader: { object.read($0, key: $1) }
        )
    }
}
