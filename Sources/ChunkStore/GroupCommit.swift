import NIOCore
import Runtime
import Synchronization

/// Group commit for a file: writers that wait at the same time share one sync.
///
/// One sync runs at a time; writers that arrive meanwhile share the next. They may leave their
/// bytes to the group's leader, which writes adjacent ones in one call (write coalescing).
///
/// A failed sync is final, and fails all later ones: the system may drop what it could not write
/// and report success the next time.
final class GroupCommit: Sendable {
    /// Bytes for a range of the file; they stay in the page cache.
    struct Write: Sendable {
        let offset: UInt64
        var buffers: [ByteBuffer]

        var end: UInt64 { self.buffers.reduce(self.offset) { $0 + UInt64($1.readableBytes) } }
    }

    enum Failure: Error {
        /// Any part of the caller's bytes may be in the file, which stays usable.
        case write(DiskError)
        case sync(DiskError)
    }

    private enum Turn: Sendable {
        case lead
        case done(Failure?)
    }

    private struct Waiter {
        let write: Write?
        let wakeup: Wakeup<Turn>
    }

    private struct State {
        var isRunning = false
        var waiting: [Waiter] = []
        var failure: DiskError?
        var count = 0
    }

    let file: any DiskFile
    /// Called after each successful sync with the number of writers that it served.
    private let onSync: @Sendable (Int) -> Void
    private let state = Mutex(State())

    init(_ file: any DiskFile, onSync: @escaping @Sendable (Int) -> Void = { _ in }) {
        self.file = file
        self.onSync = onSync
    }

    /// Syncs made.
    var count: Int { self.state.withLock { $0.count } }

    /// Returns once `write`, and everything that the caller has written before, is durable.
    func run(_ write: Write? = nil) async throws(Failure) {
        let turn = await suspended { (wakeup: Wakeup<Turn>) in
            let turn: Turn? = self.state.withLock { state in
                if let failure = state.failure { return .done(.sync(failure)) }
                if state.isRunning {
                    state.waiting.append(Waiter(write: write, wakeup: wakeup))
                    return nil
                }
                state.isRunning = true
                return .lead
            }
            if let turn { wakeup.resume(returning: turn) }
        }
        switch turn {
        case .done(let failure?): throw failure
        case .done(nil): return
        case .lead: try await self.lead(write)
        }
    }

    /// Writes and syncs for all writers that wait by now.
    ///
    /// A failed write fails all of them that have left bytes to the leader.
    private func lead(_ own: Write?) async throws(Failure) {
        let group = self.state.withLock { state in
            state.count += 1
            defer { state.waiting = [] }
            return state.waiting
        }
        let writeError = await self.write(([own] + group.map(\.write)).compactMap { $0 })
        let syncError = await self.sync(writers: group.count + 1)
        func failure(of write: Write?) -> Failure? {
            if let syncError { return .sync(syncError) }
            return write == nil ? nil : writeError.map { .write($0) }
        }
        let (next, lost) = self.finish(syncError)
        for waiter in group + lost {
            waiter.wakeup.resume(returning: .done(failure(of: waiter.write)))
        }
        next?.wakeup.resume(returning: .lead)
        if let failure = failure(of: own) { throw failure }
    }

    /// Writes each run of adjacent ranges in one call, up to the first error.
    private func write(_ writes: [Write]) async -> DiskError? {
        var runs: [Write] = []
        var end: UInt64?
        for write in writes.sorted(by: { $0.offset < $1.offset }) {
            if write.offset == end {
                runs[runs.count - 1].buffers += write.buffers
            } else {
                runs.append(write)
            }
            end = write.end
        }
        do throws(DiskError) {
            for run in runs { try await self.file.write(run.buffers, at: run.offset) }
            return nil
        } catch { return error }
    }

    private func sync(writers: Int) async -> DiskError? {
        do throws(DiskError) {
            try await self.file.sync()
            self.onSync(writers)
            return nil
        } catch { return error }
    }

    /// Ends a sync.
    ///
    /// - Returns: the next leader, the first of the writers that came later; after a failure all
    ///   of these as lost.
    private func finish(_ failure: DiskError?) -> (next: Waiter?, lost: [Waiter]) {
        self.state.withLock { state in
            if let failure {
                state.failure = failure
                state.isRunning = false
                defer { state.waiting = [] }
                return (nil, state.waiting)
            }
            guard !state.waiting.isEmpty else {
                state.isRunning = false
                return (nil, [])
            }
            return (state.waiting.removeFirst(), [])
        }
    }
}
