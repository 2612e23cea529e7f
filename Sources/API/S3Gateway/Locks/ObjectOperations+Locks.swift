import HTTPServer
import NIOHTTP1
import ObjectStore
import S3Protocol
import StoreModel

extension ObjectOperations {
    /// Responds with the document that `write` makes of a version's lock; 404 if that is nil.
    func showLock(_ request: GatewayRequest, _ write: (ObjectLock) -> [UInt8]?) async throws(S3Error) -> GatewayResponse
    {
        guard try await self.bucket(request).settings.hasObjectLock else {
            throw S3Error(ClusterError(.lockNotEnabled), about: request.subject)
        }
        let version = try request.version()
        let summary = try await self.withS3Errors(request.subject) { () throws(ClusterError) in
            try await self.store.open(request.object, version: version).summary
        }
        guard let document = write(summary.lock) else {
            throw S3Error(.noSuchObjectLockConfiguration)
        }
        return .xml(document, headers: Self.headers(summary))
    }

    func setRetention(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        let body = try await request.wholeBody(bytesMax: LockDocument.bytesMax)
        let lock = ObjectLock(retention: try LockDocument.retention(in: body, at: request.received))
        try request.require(.putObjectRetention, setting: lock)
        let bypasses = request.bypassesGovernance(at: request.object.key) { () throws(S3Error) in
            try request.policyContext(setting: lock)
        }
        return try await self.editLock(.retention(lock.retention, bypassesGovernance: bypasses), request: request)
    }

    func setLegalHold(_ request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        let body = try await request.wholeBody(bytesMax: LockDocument.bytesMax)
        let isOn = try LockDocument.legalHold(in: body)
        try request.require(.putObjectLegalHold, setting: ObjectLock(legalHold: isOn))
        return try await self.editLock(.legalHold(isOn), request: request)
    }

    private func editLock(_ edit: VersionEdit, request: GatewayRequest) async throws(S3Error) -> GatewayResponse {
        let version = try request.version()
        var opened: ObjectSummary?
        if request.access?.isReplicating == true {
            opened = try await self.withS3Errors(request.subject) { () throws(ClusterError) in
                try await self.store.open(request.object, version: version).summary
            }
        }
        if let opened { try request.checkMayEdit(opened) }
        let edited = try await self.withS3Errors(request.subject) { [opened] () throws(ClusterError) in
            try await self.store.edit(request.object, version, edit, ifStill: opened?.version)
        }
        return .empty(.ok, headers: Self.headers(edited))
    }
}
