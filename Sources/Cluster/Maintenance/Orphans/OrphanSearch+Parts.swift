import Logging
import MetadataClient
import ObjectStore
import PeerProtocol
import Register
import Runtime
import StoreModel

/// Parts of closed uploads.
///
/// They come from coordinators that stalled or crashed while they stored a part.
extension OrphanSearch {
    /// Checks the uploads of the next parts of which the local node is the first replica.
    func searchParts(into summary: inout OrphanSummary) async {
        guard let page = await self.nextPage(of: .partRows, self.state.parts) else {
            summary.postponed += 1
            return
        }
        var due: [UploadID: (key: RegisterKey, manifest: ManifestID)] = [:]
        for row in page.rows {
            // Parts whose record cannot be read stay.
            guard case .part(let bucket, let object, let upload, _) = row.key, case .live(let body) = row.content,
                due[upload] == nil, self.isOldEnough(row.accepted.round), self.metadata.turn(of: row.key) == 0,
                let part = self.local.suspects.decoding(row.key, { try PartRecord(decoding: body) })
            else { continue }
            due[upload] = (.object(bucket, object), part.manifest)
        }
        for (upload, found) in due.sorted(by: { $0.key < $1.key }) {
            let isCleared = await self.logger.attempt("check upload \(upload)") {
                try await self.clearIfClosed(upload, of: found.manifest, key: found.key)
            }
            switch isCleared {
            case true?:
                summary.uploadsCleared += 1
                self.logger.debug(
                    "orphaned parts removed",
                    metadata: ["register": "\(found.key)", "upload": "\(upload)"]
                )
            case false?: break
            case nil: summary.postponed += 1
            }
        }
    }

    private func clearIfClosed(
        _ upload: UploadID,
        of manifest: ManifestID,
        key: RegisterKey
    ) async throws(ClusterError) -> Bool {
        // A part is stored only after its upload was seen open: if that is absent now, it is closed.
        let state = try await self.metadata.completed(key.register(of: upload))
        // As long as it is garbage, garbage collection removes its parts.
        guard state.body == nil else { return false }
        try await self.uploads.clear(upload, of: manifest, key: key)
        return true
    }
}
