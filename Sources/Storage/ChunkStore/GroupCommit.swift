import Runtime
import Synchronization

/// Group commit for a file: writers that wait at the same time share one sync.
///
/// One sync runs at a time; writers that arrive meanwhile share the next. They may leave their records to the group's
/// leader, which writes them in one call (write coalescing).
///
/// A failed sync is final and fails all later ones, because the kernel may drop the pages that it could not write and
/// report success the next time.
final class GroupCommit: Sendable {
    /// Writes the records of a group.
    typealias Write = ([PendingRecord]) async -> DiskError?

    enum Failure: Error {
        /// The write failed and may have been partial; the file stays usable.
        case write(DiskError)
        case sync(DiskError)
    }

    private enum Turn: Sendable {
        case lead
        case done(Failure?)
    }

    private struct Waiter {
        let record: PendingRecord?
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

    /// The number of syncs started so far.
    var count: Int { self.state.withLock { $0.count } }

    /// Returns once `record`, and everything that the caller has written before, is durable.
    ///
    /// `write` is called if the caller leads a group that has records.
    func run(_ record: PendingRecord?, write: Write) async throws(Failure) {
        let turn = await suspended { (wakeup: Wakeup<Turn>) in
            let turn: Turn? = self.state.withLock { state in
                if let failure = state.failure { return .done(.sync(failure)) }
                if state.isRunning {
                    state.waiting.append(Waiter(record: record, wakeup: wakeup))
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
        case .lead: try await self.lead(record, write: write)
        }
    }

    /// Writes and syncs for all writers that wait by now.
    ///
    /// A failed write fails all of them that have left records to the leader.
    private func lead(_ own: PendingRecord?, write: Write) async throws(Failure) {
        let group = self.state.withLock { state in
            state.count += 1
            defer { state.waiting = [] }
            return state.waiting
        }
        let records = ([own] + group.map(\.record)).compactMap { $0 }
        let writeError = records.isEmpty ? nil : await write(records)
        let syncError = await self.sync(writers: group.count + 1)
        func failure(of record: PendingRecord?) -> Failure? {
            if let syncError { return .sync(syncError) }
            return record == nil ? nil : writeError.map { .write($0) }
        }
        let (next, lost) = self.finish(syncError)
        for waiter in group + lost {
            waiter.wakeup.resume(returning: .done(failure(of: waiter.record)))
        }
        next?.wakeup.resume(returning: .lead)
        if let failure = failure(of: own) { throw failure }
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
    /// - Returns: the first waiting writer as the next leader; after a failure no leader, and all waiting writers as
    ///   `lost`.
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
