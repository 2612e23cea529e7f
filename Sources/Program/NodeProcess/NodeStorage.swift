import ChunkStore
import CommandSupport
import Coordinator
import Logging
import MetadataClient
import MetadataStore
import NodeSettings
import Platform
import Runtime
import StorageNode
import StoreModel

/// The data directory of a node, opened: its rows, migrated if need be, and its chunks.
struct NodeStorage {
    let directory: DataDirectory
    let root: NodeConfiguration.RootKey
    let background = TaskBackground()
    let environment: Environment
    let engine: RocksEngine
    let node: StorageNode
    let addresses: AddressFile
    /// Whether the directory had cluster format 7.
    let isMigrated: Bool

    init(_ configuration: NodeConfiguration) async throws {
        self.directory = try DataDirectory.open(configuration.node.data, reserveBytes: configuration.diskReserveBytes)
        self.root =
            try configuration.root
            ?? RootKeyFile.readOrCreate(in: self.directory.path, print: configuration.printsNewRootKey)
        self.environment = Environment.system(background: self.background)
        self.engine = try await Self.openEngine(self.directory, configuration: configuration)
        self.isMigrated = try await Self.migrate(
            self.directory,
            self.engine,
            configuration: configuration,
            self.environment
        )
        self.node = try await Self.openNode(
            self.directory,
            engine: self.engine,
            environment: self.environment,
            configuration: configuration
        )
        self.addresses = AddressFile(in: self.directory)
    }

    /// Migrates a directory of cluster format 7; returns false if it never had that format.
    private static func migrate(
        _ directory: DataDirectory,
        _ engine: RocksEngine,
        configuration: NodeConfiguration,
        _ environment: Environment
    ) async throws -> Bool {
        let created = DirectoryFormat.ofCreation(directory.path)
        let keys = configuration.coordinator.metadata.clusterKeys
        do {
            guard let migration = try await Format7Migration(of: engine, created: created, keys: keys) else {
                return false
            }
            if !migration.isDone { Logger(label: "triolet.storage").info("migrating the rows from format 7") }
            try await migration.run(on: engine, random: environment.random)
            return true
        } catch let error as EngineError {
            throw Failure(unusable: directory.rows, error)
        } catch let error as Format7Migration.MissingKey {
            throw Failure(
                "cannot migrate \(directory.path): encryption.key_file lacks the key of the webhook \(error.webhook)",
                .unusable
            )
        }
    }

    private static func openNode(
        _ directory: DataDirectory,
        engine: RocksEngine,
        environment: Environment,
        configuration: NodeConfiguration
    ) async throws -> StorageNode {
        do {
            return try await StorageNode.open(
                disk: try FileDirectory.open(directory.chunks),
                further: configuration.node.disks.map { DiskLocation(directory: $0) },
                engine: engine,
                environment: environment,
                settings: try configuration.storageNode(in: directory),
                logger: Logger(label: "triolet.storage")
            )
        } catch let error as StorageNodeError { throw Failure(unusable: directory.path, error) }
    }

    private static func openEngine(
        _ directory: DataDirectory,
        configuration: NodeConfiguration
    ) async throws -> RocksEngine {
        let path = directory.rows
        let syncs = SyncInstruments(.rows)
        var settings = RocksSettings(blockCacheBytes: configuration.rowCacheBytes)
        settings.fit(reserveBytes: configuration.diskReserveBytes)
        if let bytes = configuration.memory?.memtableBytes {
            settings.writeBufferBytes = min(settings.writeBufferBytes, bytes)
        }
        let ballast = directory.ballast
        // Opening replays the write-ahead log, which must not block an event loop.
        let opened = await WorkerThreads.shared.run { [settings] in
            defer { ballast.restore() }
            return Result { () throws(EngineError) in
                try RocksEngine(
                    path: path,
                    settings: settings,
                    time: SystemTime(),
                    makeRoom: { ballast.makeRoom(for: $0) },
                    onSync: { syncs.synced(writes: $0) }
                )
            }
        }
        switch opened {
        case .success(let engine): return engine
        case .failure(let error): throw Failure(unusable: path, error)
        }
    }
}
