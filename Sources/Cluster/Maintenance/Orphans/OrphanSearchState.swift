import StoreModel
import Synchronization

/// Positions of the orphan search in its lists, and the manifests that it has met before.
///
/// The search stores its positions in long lists; the rest is only in memory.
final class OrphanSearchState: Sendable {
    /// Manifests remembered of one pass, at most; further ones count as new.
    private static let manifestsMax = 100_000
    /// Passes after which something is old, whatever its ballot says: ballots may be ahead of the clock, but not for
    /// ever.
    static let oldPasses = 20

    /// In how many successive passes each manifest was met.
    private struct Sightings {
        var previousPass: [ManifestID: Int] = [:]
        var thisPass: [ManifestID: Int] = [:]

        mutating func record(_ manifest: ManifestID) -> Int {
            let passes = self.previousPass[manifest] ?? 0
            if self.thisPass.count < OrphanSearchState.manifestsMax {
                self.thisPass[manifest] = passes + 1
            }
            return passes
        }

        mutating func finishPass() {
            self.previousPass = self.thisPass
            self.thisPass = [:]
        }
    }

    private struct State {
        var unconfirmed = Sightings()
        var unconfirmedReferences = 0
        var chunks = Sightings()
    }

    let references = ScanPosition()
    let chunks = ScanPosition()
    let contents = ScanPosition()
    let parts = ScanPosition()
    private let state = Mutex(State())

    /// All lists, in the order of the numbers under which their positions are stored.
    var lists: [ScanPosition] { [self.references, self.chunks, self.contents, self.parts] }

    /// Records that a manifest has unconfirmed references.
    ///
    /// - Returns: the number of successive passes before this one that found some, too.
    func recordUnconfirmed(_ manifest: ManifestID, references: Int) -> Int {
        self.state.withLock { state in
            state.unconfirmedReferences += references
            return state.unconfirmed.record(manifest)
        }
    }

    /// Records that there are chunks of a manifest that is young by its ballot.
    ///
    /// - Returns: the number of successive passes before this one that found some, too.
    func recordYoungChunks(of manifest: ManifestID) -> Int {
        self.state.withLock { $0.chunks.record(manifest) }
    }

    func finishChunkPass() { self.state.withLock { $0.chunks.finishPass() } }

    /// - Returns: the number of unconfirmed references that the pass found.
    func finishReferencePass() -> Int {
        self.state.withLock { state in
            defer { state.unconfirmedReferences = 0 }
            state.unconfirmed.finishPass()
            return state.unconfirmedReferences
        }
    }
}
