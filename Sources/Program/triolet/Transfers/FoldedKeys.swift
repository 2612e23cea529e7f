import CommandSupport
import NodeSettings
import Synchronization

/// The keys that a download has written to folders that ignore case.
final class FoldedKeys: Sendable {
    /// An entry takes about this many bytes in addition to its two strings.
    private static let overheadBytes = 128

    private let state: Mutex<(keyByLowerCase: [String: String], freeBytes: Int)>

    /// The default is enough memory for three million keys of 100 bytes.
    init(bytesMax: Int = 1 << 30) {
        self.state = Mutex((keyByLowerCase: [:], freeBytes: bytesMax))
    }

    /// Reserves the file of a key.
    ///
    /// - Throws: if another key differs from it only in case, or the memory is used up.
    func claim(_ key: String) throws(Failure) {
        let lowerCase = key.lowercased()
        let bytes = key.utf8.count + lowerCase.utf8.count + Self.overheadBytes
        let owner = self.state.withLock { state in
            if state.keyByLowerCase[lowerCase] == nil, bytes <= state.freeBytes {
                state.keyByLowerCase[lowerCase] = key
                state.freeBytes -= bytes
            }
            return state.keyByLowerCase[lowerCase]
        }
        guard let owner else {
            throw Failure("too many keys for a file system that ignores case: copy smaller folders")
        }
        guard owner.utf8.elementsEqual(key.utf8) else {
            throw Failure("the file system ignores case, so its file would be that of \(owner)")
        }
    }
}
