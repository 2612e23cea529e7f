import Manifests
import MetadataClient
import NIOCore
import ObjectStore
import StoreModel

extension UploadCompleter {
    /// The parts with the checksum that the request wants to compare; copied parts that lack it are read.
    ///
    /// - Returns: nil if the upload was closed meanwhile.
    func checksummedParts(
        of assembly: UploadAssembly,
        _ upload: Upload,
        at target: ObjectLocation,
        for request: CompleteUploadRequest
    ) async throws(ClusterError) -> [PartSummary]? {
        // After its copies the completion begins again, and would read everything twice.
        guard assembly.plan.isEmpty, let wanted = request.partChecksums(UploadSummary(upload), assembly.parts),
            let algorithm = wanted.required
        else { return assembly.parts }
        var parts = assembly.parts
        for (index, var record) in assembly.records.enumerated() where record.checksums[ofContent: algorithm] == nil {
            let content = OpenUploadPart(
                manifests: self.manifests,
                target: target,
                upload: upload,
                record: record,
                customerKey: request.customerKey
            )
            let body = PartBody(reader: content.read(0..<record.size))
            guard let read = try await RangeDigests(reading: body, by: wanted, needsETag: false) else { return nil }
            record.checksums += read.checksums
            parts[index] = PartSummary(parts[index].number, record)
        }
        return parts
    }
}

private struct PartBody: BodySource {
    let reader: any BodyReader

    func next() async throws -> ByteBuffer? {
        guard !Task.isCancelled else { throw ClusterError(.cancelled) }
        return try await self.reader.next()
    }
}
