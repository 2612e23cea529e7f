import MetadataClient
import Runtime
import StoreModel
import Synchronization

/// The manifests that the completion of an upload will probably need, as its parts have shown them.
///
/// A completion through this node prepares and reads them in its first round, before it has the records that name them.
/// A hint decides nothing: it may be missing or incomplete (rule U10). Source: docs/protocol/uploads.md.
final class UploadHints: Sendable {
    struct Hint: Sendable {
        let manifest: ManifestID
        /// Manifests that copied parts reference; at most ``sourcesMax``.
        var sources: Set<ManifestID> = []
    }

    private static let sourcesMax = 8

    private let hints = Mutex(BoundedCache<RegisterKey, Hint>(countMax: 1_024))

    /// Records a stored part; `source` is the manifest that it references, if any.
    func record(_ upload: Upload, at target: ObjectLocation, source: ManifestID?) {
        let key = target.upload(upload.id).key
        self.hints.withLock { hints in
            var hint = hints.take(key) ?? Hint(manifest: upload.manifest)
            if let source, hint.sources.count < Self.sourcesMax { hint.sources.insert(source) }
            hints.insert(hint, for: key)
        }
    }

    /// Removes and returns a hint, so that refused completions do not prepare again and again.
    func take(_ id: UploadID, at target: ObjectLocation) -> Hint? {
        self.hints.withLock { $0.take(target.upload(id).key) }
    }
}
