import CPlatform
import Glibc
import Runtime
import Synchronization

/// Bounds the open files of a directory: it closes those that were opened first, and opens them again when they are
/// used.
///
/// A file with changes that no sync has covered stays open, because a new descriptor may miss the error of their
/// write-back.
final class DescriptorCache: Sendable {
    /// One file, whose descriptor may be closed.
    final class Entry: Sendable {
        fileprivate struct State {
            var descriptor: FileDescriptor?
            /// Nil once the file is closed for good.
            var cache: DescriptorCache?
            /// Grows when a change begins, and when it ends.
            var changes = 0
            var changesInFlight = 0
            /// The value of ``changes`` before the last sync that has succeeded.
            var synced = 0
        }

        let name: String
        private let inode: UInt64
        fileprivate let state: Mutex<State>

        fileprivate init(name: String, descriptor: FileDescriptor, cache: DescriptorCache) {
            self.name = name
            self.inode = Self.inode(of: descriptor)
            self.state = Mutex(State(descriptor: descriptor, cache: cache))
        }

        private static func inode(of descriptor: FileDescriptor) -> UInt64 {
            var status = stat()
            return unsafe fstat(descriptor.number, &status) == 0 ? UInt64(status.st_ino) : 0
        }

        /// The descriptor; may block, since it opens the file again if necessary.
        ///
        /// - Throws: ``DiskError/notFound(_:)`` if the name belongs to another file by then.
        func descriptor() throws(DiskError) -> FileDescriptor {
            let (open, cache) = self.state.withLock { ($0.descriptor, $0.cache) }
            if let open { return open }
            guard let cache else {
                throw .failed(operation: "use of a closed file", errno: DiskErrno.closed)
            }
            var number: Int32 = -1
            let status = unsafe cplatform_open_at(cache.directory.number, self.name, 0, &number)
            guard status == 0 else { throw DiskError(status, "open", self.name) }
            let opened = FileDescriptor(number)
            guard Self.inode(of: opened) == self.inode else { throw .notFound(self.name) }
            let kept = self.state.withLock { state in
                if state.cache != nil, state.descriptor == nil { state.descriptor = opened }
                return state.descriptor
            }
            if kept === opened { cache.didOpen(self) }
            return kept ?? opened
        }

        /// Runs a change of the file, which then stays open until a sync has covered it.
        func change(_ work: () throws(DiskError) -> Void) throws(DiskError) {
            self.countChange(inFlight: 1)
            defer { self.countChange(inFlight: -1) }
            try work()
        }

        private func countChange(inFlight: Int) {
            self.state.withLock { state in
                state.changes += 1
                state.changesInFlight += inFlight
            }
        }

        /// Runs a sync of the file.
        func sync(_ work: () throws(DiskError) -> Void) throws(DiskError) {
            let changes = self.state.withLock { $0.changes }
            try work()
            self.state.withLock { $0.synced = max($0.synced, changes) }
        }

        /// Closes the file for good; may block.
        ///
        /// Operations in flight keep their descriptor.
        func close() {
            let (descriptor, cache) = self.state.withLock {
                ($0.descriptor.take(), $0.cache.take())
            }
            cache?.open.withLock { $0.removeAll { $0.entry === self } }
            withExtendedLifetime(descriptor) {}
        }
    }

    /// It does not keep its file alive, so a file that is only released is closed, too.
    private struct Slot {
        weak var entry: Entry?
    }

    private let directory: FileDescriptor
    private let countMax: Int
    /// The files that have a descriptor, in the order in which they got it.
    private let open = Mutex<[Slot]>([])

    init(directory: FileDescriptor, countMax: Int) {
        precondition(countMax > 0)
        self.directory = directory
        self.countMax = countMax
    }

    /// Adds a file that has just been opened; may block.
    func insert(_ descriptor: FileDescriptor, as name: String) -> Entry {
        let entry = Entry(name: name, descriptor: descriptor, cache: self)
        self.didOpen(entry)
        return entry
    }

    private func didOpen(_ entry: Entry) {
        let evicted = self.open.withLock { open in
            var evicted: [FileDescriptor] = []
            var index = 0
            while open.count >= self.countMax, index < open.count {
                let isEvicted = open[index].entry?.state.withLock { state in
                    guard state.changes == state.synced, state.changesInFlight == 0 else { return false }
                    if let descriptor = state.descriptor.take() { evicted.append(descriptor) }
                    return true
                }
                if isEvicted ?? true { open.remove(at: index) } else { index += 1 }
            }
            open.append(Slot(entry: entry))
            return evicted
        }
        // The descriptors close here, outside the lock.
        withExtendedLifetime(evicted) {}
    }
}
