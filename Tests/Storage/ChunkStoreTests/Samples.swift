import ChunkStore
import NIOCore
import Runtime
import SimulatedRuntime
import StoreModel
import Wire

/// Sample names and contents.
enum Samples {
    static func manifest(_ number: Int) -> ManifestID {
        let creationBallot = Ballot(round: UInt64(number), node: 1, incarnation: 1, sequence: 0)
        return ManifestID(partition: PartitionID(index: number % 3), creationBallot: creationBallot)
    }

    static func name(_ manifest: Int, _ index: Int) -> ChunkName {
        ChunkName(manifest: Self.manifest(manifest), part: 0, attempt: 0, index: UInt32(index))
    }

    /// Incompressible bytes.
    static let noise: ByteBuffer = {
        var random = SplitMix64(seed: 7)
        var noise = ByteBuffer()
        for _ in 0..<(64 << 10) { noise.writeInteger(random.next()) }
        return noise
    }()

    /// Content that is unique for each name; part of it is compressible.
    static func chunk(_ name: ChunkName, bytes: Int? = nil) -> StoredChunk {
        var random = SplitMix64(seed: name.manifest.creationBallot.round &* 1_000 &+ UInt64(name.index))
        let length = bytes ?? random.number(in: 1...30_000)
        var content = ByteBuffer(bytes: name.encoded)
        while content.readableBytes < length {
            if random.chance(permille: 300) {
                content.writeRepeatingByte(UInt8(random.number(in: 0...255)), count: 9_000)
            } else {
                let start = random.number(in: 0...400_000)
                content.writeImmutableBuffer(Self.noise.getSlice(at: start, length: 9_000) ?? Self.noise)
            }
        }
        content.moveWriterIndex(to: length)
        return StoredChunk.encode(content, with: .zstd)
    }

    /// Small volumes, so that tests fill them.
    static func settings(checkpointBytes: UInt64 = 256 << 10, reserveBytes: UInt64 = 64 << 10) -> ChunkStoreSettings {
        ChunkStoreSettings(
            volumeBytes: ChunkStoreSettings.volumeBytesMin,
            preallocationBytes: 256 << 10,
            reserveBytes: reserveBytes,
            waitingBytesMax: 8 << 20,
            checkpointBytes: checkpointBytes
        )
    }
}

extension SimulatedMachine {
    func openStore(
        _ settings: ChunkStoreSettings = Samples.settings(),
        onSync: @escaping @Sendable (Int) -> Void = { _ in }
    ) async throws -> ChunkStore {
        try await ChunkStore.open(
            disk: self.disk,
            engine: self.engine,
            environment: self.environment,
            settings: settings,
            onSync: onSync
        )
    }
}
