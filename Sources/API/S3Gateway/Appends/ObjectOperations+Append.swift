import ObjectStore
import S3Protocol
import StoreModel

extension GatewayRequest {
    static let writeOffsetHeader = "x-amz-write-offset-bytes"

    /// The offset at which a PutObject appends; nil if it replaces the object.
    ///
    /// Source: S3 User Guide, "Appending data to objects in directory buckets".
    func writeOffset() throws(S3Error) -> UInt64? {
        guard let text = self.headers.first(Self.writeOffsetHeader) else { return nil }
        guard text.hasOnlyDigits, let offset = UInt64(text), offset <= Limit.assembledBytes else {
            throw .invalidArgument("Invalid write offset (valid: the object's size).", Self.writeOffsetHeader, text)
        }
        return offset
    }

    /// Whether the request appends to content that exists; an invalid offset fails the operation later.
    func extendsObject(by operation: S3Operation) -> Bool {
        operation == .putObject && !self.isForm && (try? self.writeOffset()) ?? 0 > 0
    }
}

extension ObjectOperations {
    /// Appends the body of a PutObject.
    func append(
        _ body: CheckedBody,
        at offset: UInt64,
        _ condition: TargetCondition,
        _ request: GatewayRequest
    ) async throws(S3Error) -> ObjectSummary {
        guard request.headers.first(RemoteCopyHeader.name) == nil else {
            throw S3Error(.invalidRequest, "A replication does not append.")
        }
        // Mountpoint recognizes the beginning of Amazon's message.
        let empty = S3Error.invalidArgument(
            "Request body cannot be empty when a write offset is given.",
            GatewayRequest.writeOffsetHeader,
            "\(offset)"
        )
        guard let bytes = body.announcedBytes, bytes > 0 || offset == 0 else { throw empty }
        let attributes = try await self.accessControl.newObjectAttributes(request)
        var append = AppendRequest(name: request.object, offset: offset, bytes: bytes, attributes: attributes)
        append.condition = WriteCondition(condition)
        append.token = request.invocationID
        append.encryption = try request.newEncryption(self.settings)
        append.checksums.combine = { ComposedChecksum.fullObject($0, of: $1) }
        let authorization = AppendAuthorization(request, attributes: attributes, control: self.accessControl)
        let customer = try request.customerKey(self.settings)
        append.objectCheck = { object, settings throws(ClusterError) in
            try AccessControl.checkInherited(object.access, settings)
            do throws(S3Error) {
                try authorization.check(object)
                guard bytes > 0 || object.size > 0 else { throw empty }
                if object.size > 0 || object.encryption != nil { try customer.check(opens: object.encryption) }
            } catch { throw ClusterError(.notAuthorized, cause: error) }
        }
        request.onRenewal { renewed, _ throws(S3Error) in try await authorization.renew(for: renewed) }
        var subject = request.subject
        subject.condition = condition.header
        do throws(S3Error) {
            return try await self.withS3Errors(subject) { () throws(ClusterError) in
                do throws(ClusterError) { return try await self.store.append(append, body: body) } catch {
                    guard error.code == .tooFragmented else { throw error }
                    // After Amazon's code, clients such as Qdrant write the object anew.
                    let message = S3Error(error, about: subject).message
                    throw ClusterError(.tooFragmented, cause: S3Error(.tooManyParts, message))
                }
            }
        } catch {
            throw offset == 0 ? error : try AppendAuthorization.reading(request).redacted(error)
        }
    }
}
