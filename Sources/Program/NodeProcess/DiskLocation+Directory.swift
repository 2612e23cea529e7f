import ChunkStore
import Glibc
import Platform
import Runtime

extension DiskLocation {
    /// A directory of this machine.
    ///
    /// It has file threads of its own, so that a disk that hangs does not block the others.
    init(directory path: String) {
        let threads = FileThreads(threads: FileThreads.sharedThreads)
        self.init(path: path) { isNew throws(DiskError) in
            // Opening creates a lock file, which must not land below a missing mount.
            let opened = await threads.run { () -> Result<FileDirectory, DiskError> in
                let name = isNew ? path : path + "/" + Self.markName
                guard unsafe access(name, F_OK) == 0 else {
                    return .failure(errno == ENOENT ? .notFound(name) : .failed(operation: "open", errno: errno))
                }
                do throws(DirectoryError) {
                    return .success(try FileDirectory.open(path, threads: threads))
                } catch {
                    guard case .notUsable(_, let number) = error else {
                        return .failure(.failed(operation: "lock", errno: EBUSY))
                    }
                    return .failure(.failed(operation: "open", errno: number))
                }
            }
            return try opened.get()
        }
    }
}
