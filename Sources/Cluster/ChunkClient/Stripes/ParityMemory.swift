import Runtime
import Synchronization

/// The memory for parity buffers, of which one user can hold three quarters at most.
///
/// A buffer is held while its client sends. Without the share one user with a few slow connections would stop the coded
/// uploads of all others. Source: docs/protocol/erasure-coding.md, rule E14.
final class ParityMemory: Sendable {
    private struct Share {
        let limiter: MemoryLimiter
        /// The stripes that hold a part of the share, or wait for one.
        var stripes = 0
    }

    private let all: MemoryLimiter
    /// Only users with a stripe in progress have an entry.
    private let shares = Mutex<[String: Share]>([:])

    init(_ all: MemoryLimiter) { self.all = all }

    /// Takes memory for a user, or for the node itself if `user` is nil.
    ///
    /// It waits at most `timeout` for the user's share, and as long again for the memory.
    ///
    /// - Returns: the function that releases the memory; nil if there was none in time.
    func take(
        _ bytes: Int,
        for user: String?,
        within timeout: Duration,
        _ environment: Environment
    ) async -> (@Sendable () -> Void)? {
        guard let user else {
            guard await self.all.take(bytes, within: timeout, environment) else { return nil }
            return { self.all.release(bytes) }
        }
        let share = self.enter(user)
        let counted = min(bytes, share.total)
        guard await share.take(counted, within: timeout, environment) else {
            self.leave(user)
            return nil
        }
        let releaseShare: @Sendable () -> Void = {
            share.release(counted)
            self.leave(user)
        }
        guard await self.all.take(bytes, within: timeout, environment) else {
            releaseShare()
            return nil
        }
        return {
            self.all.release(bytes)
            releaseShare()
        }
    }

    private func enter(_ user: String) -> MemoryLimiter {
        self.shares.withLock { shares in
            var share = shares[user] ?? Share(limiter: MemoryLimiter(bytes: self.all.total / 4 * 3))
            share.stripes += 1
            shares[user] = share
            return share.limiter
        }
    }

    private func leave(_ user: String) {
        self.shares.withLock { shares in
            shares[user]?.stripes -= 1
            if shares[user]?.stripes == 0 { shares[user] = nil }
        }
    }
}
