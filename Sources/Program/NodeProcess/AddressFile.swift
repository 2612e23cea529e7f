import CommandSupport
import Platform
import Runtime
import Synchronization

/// The file `addresses` of the data directory, with which a node finds its peers while the name server is silent.
///
/// Each line has a name and its last IP addresses. The file is a cache: it may be missing, old or unwritable.
final class AddressFile: Sendable {
    private let path: String
    private let stored: Mutex<[String: [String]]>

    /// Reads the file into ``HostNames/shared``.
    init(in directory: DataDirectory) {
        self.path = directory.path + "/addresses"
        let lines = ((try? TextFile.read(self.path)) ?? "").split(separator: "\n")
        var known: [String: [String]] = [:]
        for words in lines.map({ $0.split(separator: " ").map(String.init) }) where words.count > 1 {
            known[words[0]] = Array(words.dropFirst())
        }
        self.stored = Mutex(known.mapValues { $0.sorted() })
        HostNames.shared.restore(known)
    }

    /// Writes the file when an address has changed.
    var worker: any Worker {
        PeriodicWorker("store-addresses", every: .seconds(1)) {
            // Name servers rotate the order of their answers.
            let known = HostNames.shared.known.mapValues { $0.sorted() }
            guard self.stored.withLock({ $0 != known }) else { return }
            self.stored.withLock { $0 = known }
            let lines = known.map { ([$0] + $1).joined(separator: " ") }.sorted()
            await WorkerThreads.shared.run { try? SecretFile.create(self.path, lines.joined(separator: "\n")) }
        }
    }
}
