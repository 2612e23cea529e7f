import Coordinator
import Cryptography
import NIOCore
import ObjectStore
import SimulatedRuntime
import StoreModel
import Testing

extension Coordinator {
    func createUpload(
        _ name: ObjectName,
        _ change: (inout CreateUploadRequest) -> Void = { _ in }
    ) async throws -> UploadName {
        var request = CreateUploadRequest(name: name, metadata: ObjectMetadata())
        change(&request)
        return UploadName(name, try await self.createUpload(request).id)
    }

    @discardableResult
    func put(_ number: Int, of upload: UploadName, _ content: ByteBuffer) async throws -> PartSummary {
        try await self.putPart(PutPartRequest(upload: upload, number: part(number)), body: TestBody(content))
    }

    func complete(
        _ upload: UploadName,
        _ parts: [PartSummary],
        _ change: (inout CompleteUploadRequest) -> Void = { _ in }
    ) async throws -> ObjectSummary {
        var request = CompleteUploadRequest(upload: upload, parts: parts.map { PartClaim($0.number, etag: $0.etag) })
        change(&request)
        guard case .completed(let summary) = try await self.completeUpload(request) else {
            throw ClusterError(.internalError, "the list is right")
        }
        return summary
    }
}

func part(_ number: Int) -> PartNumber {
    guard let part = PartNumber(number) else { preconditionFailure("No part: \(number)") }
    return part
}
