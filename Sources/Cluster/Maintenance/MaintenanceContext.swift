import ChunkClient
import Logging
import Manifests
import MetadataClient
import PeerProtocol
import Runtime
import StoreModel

/// What all parts of ``Maintenance`` share.
struct MaintenanceContext: Sendable {
    let manifests: ManifestStore
    /// The rows and chunks of the local node.
    let local: any LocalStorage
    let settings: MaintenanceSettings
    let logger: Logger
    let instruments = MaintenanceInstruments()
}

/// A part of ``Maintenance``: gives its context short names.
protocol MaintenancePart: Sendable {
    var context: MaintenanceContext { get }
}

extension MaintenancePart {
    var manifests: ManifestStore { self.context.manifests }
    var metadata: MetadataClient { self.context.manifests.metadata }
    var local: any LocalStorage { self.context.local }
    var environment: Environment { self.context.manifests.metadata.environment }
    var settings: MaintenanceSettings { self.context.settings }
    var instruments: MaintenanceInstruments { self.context.instruments }
    var logger: Logger { self.context.logger }

    /// Longest wait for another node to store, send or pull one chunk.
    var chunkTimeout: Duration { self.context.manifests.chunks.settings.chunkTimeout }

    /// A page of the local node's rows; nil if it cannot read them now.
    func ownRows(_ scan: ScanRequest) async -> ScanPage? {
        await self.logger.attempt("read own rows") { try await self.local.scan(scan) }
    }

    /// The manifest in a row; nil if the row is of another kind, deleted or unreadable.
    func manifest(in row: ScannedRow) -> (ManifestID, ManifestRecord)? {
        guard case .manifest(let manifest) = row.key, case .live(let body) = row.content else { return nil }
        return self.local.suspects.decoding(row.key) {
            (manifest, try ManifestRecord(decoding: body))
        }
    }
}
