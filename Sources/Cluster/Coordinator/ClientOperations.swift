package import Maintenance
import Manifests
import Membership
import MetadataClient
import PeerProtocol

/// The parts of a coordinator that execute client requests, one for each subject.
///
/// Built once: a request allocates none of them.
package struct ClientOperations: Sendable {
    package let buckets: BucketRegistry
    package let lister: ObjectLister
    let opener: ObjectOpener
    /// The other parts add versions through this one.
    package let versions: VersionWriter
    package let redundancy: RedundancyMonitor
    let writer: ObjectWriter
    let appender: ObjectAppender
    package let deleter: ObjectDeleter
    package let copier: ObjectCopier
    let renamer: ObjectRenamer
    let uploads: MultipartUploads
    let completer: UploadCompleter
    let partWriter: PartWriter
    let partCopier: PartCopier
    /// Copies in progress: of objects, of parts, and by completions.
    let copies: CopyTable

    init(
        manifests: ManifestStore,
        maintenance: Maintenance,
        membership: Membership,
        local: any LocalStorage,
        settings: CoordinatorSettings,
        makeUpstream: (VersionWriter) -> any UpstreamSource
    ) {
        let metadata = manifests.metadata
        let idempotency = Idempotency(metadata: metadata, local: local)
        let lifecycleDay = maintenance.lifecycle.lifecycleDay
        self.versions = VersionWriter(manifests: manifests, idempotency: idempotency)
        let upstream = makeUpstream(self.versions)
        self.redundancy = maintenance.redundancy
        self.copies = CopyTable(metadata.environment)
        self.buckets = BucketRegistry(metadata: metadata, membership: membership)
        self.lister = ObjectLister(archive: manifests.archive, lifecycleDay: lifecycleDay, upstream: upstream)
        self.opener = ObjectOpener(manifests: manifests, lifecycleDay: lifecycleDay, upstream: upstream)
        self.writer = ObjectWriter(versions: self.versions, lifecycleDay: lifecycleDay, upstream: upstream)
        self.appender = ObjectAppender(
            versions: self.versions,
            membership: membership,
            lifecycleDay: lifecycleDay,
            upstream: upstream
        )
        self.deleter = ObjectDeleter(archive: manifests.archive, idempotency: idempotency, upstream: upstream)
        self.copier = ObjectCopier(
            versions: self.versions,
            table: self.copies,
            lifecycleDay: lifecycleDay,
            upstream: upstream
        )
        self.renamer = ObjectRenamer(versions: self.versions, lifecycleDay: lifecycleDay)
        self.uploads = MultipartUploads(manifests: manifests, idempotency: idempotency, lifecycleDay: lifecycleDay)
        let hints = UploadHints()
        self.partWriter = PartWriter(manifests: manifests, cleaner: maintenance.uploads, hints: hints)
        self.partCopier = PartCopier(
            writer: self.partWriter,
            table: self.copies,
            shortPartBytes: settings.shortPartBytes,
            upstream: upstream
        )
        self.completer = UploadCompleter(
            materializer: PartMaterializer(
                manifests: manifests,
                cleaner: maintenance.uploads,
                table: self.copies,
                shortPartBytes: settings.shortPartBytes
            ),
            versions: self.versions,
            hints: hints,
            redundancy: maintenance.redundancy,
            partBytesMin: settings.partBytesMin,
            lifecycleDay: lifecycleDay,
            upstream: upstream
        )
    }
}
