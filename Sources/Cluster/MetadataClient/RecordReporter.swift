package import ObjectStore
import PeerProtocol
import Register
package import Runtime
package import StoreModel

extension MetadataClient {
    package var records: RecordReporter { RecordReporter(metadata: self) }
}

/// Turns failures at single registers into errors that name the key for operators.
package struct RecordReporter: Sendable {
    package static let undecodableText = "its record cannot be decoded"

    let metadata: MetadataClient

    /// Returns the result of `decode`, which reads the record of a register.
    ///
    /// - Throws: `internalError` with an ``UndecodableRecord``; the register is a suspect then.
    package func decoding<Record>(_ key: RegisterKey, _ decode: () throws -> Record) throws(ClusterError) -> Record {
        do { return try decode() } catch {
            self.metadata.local.suspects.insert(key)
            throw ClusterError(
                .internalError,
                "the record of \(self.name(of: key)) cannot be decoded",
                cause: UndecodableRecord(of: key, reason: error)
            )
        }
    }

    /// Whether the chosen record can be decoded; nil if too few replicas return an intact row.
    package func isDecodable(_ key: RegisterKey) async -> Bool? {
        guard let state = try? await self.metadata.read(key) else { return nil }
        return state.body.map { (try? key.checkRecord($0)) != nil } ?? true
    }

    /// Names a register for operators: `object "photos/cat.jpg"`.
    ///
    /// A bucket that is not cached appears by its id. Control characters are escaped, since a client has chosen the key
    /// and a terminal shows it.
    package func name(of key: RegisterKey) -> String {
        func path(_ bucket: BucketID, _ key: ObjectKey) -> String {
            let escaped = key.description.unicodeScalars.map {
                $0.escaped(asASCII: $0.properties.generalCategory == .control)
            }
            let name = self.metadata.buckets.name(of: bucket)?.text ?? "\(bucket)"
            return "\"\(name)/\(escaped.joined())\""
        }
        return switch key {
        case .object(let bucket, let key): "object \(path(bucket, key))"
        case .upload(let bucket, let key, let upload): "upload \(upload) of \(path(bucket, key))"
        case .part(let bucket, let key, let upload, let number):
            "part \(number) of upload \(upload) of \(path(bucket, key))"
        default: key.description
        }
    }

    /// The failure of a background job at one register.
    package func failure(at key: RegisterKey, _ error: any Error) -> WorkFailure {
        let reason = (error as? ClusterError)?.undecodable?.key == key ? Self.undecodableText : "\(error)"
        return WorkFailure(at: self.name(of: key), reason: reason)
    }
}
