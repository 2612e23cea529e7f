package import ObjectStore
import PeerProtocol
package import Register
package import StoreModel

extension MetadataClient {
    /// Visits all parts of an upload in order, as a majority of their replicas has them.
    ///
    /// One page is in memory at a time: all parts together can take many megabytes.
    ///
    /// - Parameters:
    ///   - upload: The upload, open or not.
    ///   - key: The register of its object.
    ///   - bucket: Supplies the generation for read repair of parts that only a minority has; nil uses the bucket's
    ///     current generation, if the bucket still exists.
    ///   - visit: Gets each part with its number.
    /// - Throws: `quorumUnavailable`, or the error of `visit`.
    package func forEachPart(
        of upload: UploadID,
        key: RegisterKey,
        bucket: BucketRecord?,
        visit: (PartNumber, PartRecord) throws(ClusterError) -> Void
    ) async throws(ClusterError) {
        var after: PartNumber?
        repeat {
            let page = try await self.parts(of: upload, key, bucket, after: after, limit: Limit.listEntries)
            for (number, record) in page.parts { try visit(number, record) }
            after = page.next
        } while after != nil
    }

    /// The parts with these numbers, which are to become one object.
    ///
    /// - Throws: `tooFragmented` as soon as they have more runs than an object can; so they take a few megabytes at
    ///   most.
    package func parts(
        _ numbers: [PartNumber],
        of upload: UploadID,
        _ key: RegisterKey,
        _ bucket: BucketRecord
    ) async throws(ClusterError) -> [PartNumber: PartRecord] {
        let wanted = Set(numbers)
        // The object joins at most the two runs at the ends of each part with their neighbours.
        var runsLeft = Limit.segmentRuns + 2 * wanted.count
        var parts: [PartNumber: PartRecord] = [:]
        try await self.forEachPart(of: upload, key: key, bucket: bucket) { number, part throws(ClusterError) in
            guard wanted.contains(number) else { return }
            runsLeft -= part.segments.count
            guard runsLeft >= 0 else { throw ClusterError(.tooFragmented) }
            parts[number] = part
            // The content of replaced uploads of this part does not belong to the object.
            parts[number]?.replaced = []
        }
        return parts
    }

    /// One page of the parts; `next` is the number to continue after, nil at the end.
    package func parts(
        of upload: UploadID,
        _ key: RegisterKey,
        _ bucket: BucketRecord?,
        after: PartNumber?,
        limit: Int
    ) async throws(ClusterError) -> (parts: [(number: PartNumber, record: PartRecord)], next: PartNumber?) {
        guard case .object(let id, let object) = key else { return ([], nil) }
        let listing = self.listing(in: key.partition) { part throws(ClusterError) in
            try await self.part(part, bucket: bucket)
        }
        let page = try await listing.entries(
            .parts(id, upload),
            after: after.map { $0.encoded + object.bytes },
            limit: limit
        )
        var parts: [(number: PartNumber, record: PartRecord)] = []
        for case .row(let row, let body) in page.entries {
            guard case .part(_, object, _, let number) = row else { continue }
            parts.append((number, try self.records.decoding(row) { try PartRecord(decoding: body) }))
        }
        guard let next = page.next else { return (parts, nil) }
        // A page may end behind a deleted part.
        guard let number = try? PartNumber(decoding: Array(next.prefix(PartNumber.byteCount))) else {
            throw ClusterError(.internalError, "a page of parts has an invalid marker")
        }
        return (parts, number)
    }

    /// The record of one part whose replicas disagree.
    private func part(_ part: RegisterKey, bucket: BucketRecord?) async throws(ClusterError) -> [UInt8]? {
        if let bucket {
            return try await self.read(part, generation: bucket.generation).body
        }
        return try await self.completed(part).body
    }

    /// Reads a register, whether its bucket still exists or not.
    package func completed(_ key: RegisterKey) async throws(ClusterError) -> RegisterState {
        try await self.read(key)
    }
}
