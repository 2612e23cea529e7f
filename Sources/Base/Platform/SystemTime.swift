import CPlatform
import NIOCore
import NIOPosix
package import Runtime
import Synchronization

/// The clocks of the system.
package struct SystemTime: TimeSource {
    package init() {}

    package var nanoseconds: UInt64 { NIODeadline.now().uptimeNanoseconds }

    package var wallMicroseconds: UInt64 { cplatform_wall_microseconds() }

    package var lastResume: MonotonicInstant? { SuspensionDetector.shared.lastResume }

    /// On an event loop it uses the loop's timers: Swift's run on other threads, from which each sleeping task would
    /// have to hop back.
    package func sleep(for duration: Duration) async {
        guard let loop = MultiThreadedEventLoopGroup.currentEventLoop else {
            // Throws only if the task is cancelled: then it returns early.
            try? await Task.sleep(for: duration)
            return
        }
        let sleep = LoopSleep()
        await withTaskCancellationHandler {
            await suspended { sleep.begin($0, for: TimeAmount(duration), on: loop) }
        } onCancel: {
            sleep.cancel()
        }
    }
}

/// One sleep on an event loop: ends with its timer, by cancellation or with the loop, whichever comes first.
private final class LoopSleep: NIOScheduledCallbackHandler, Sendable {
    private enum State {
        case new
        case asleep(Wakeup<Void>)
        case over
    }

    private struct Timed {
        var state = State.new
        var timer: NIOScheduledCallback?
    }

    private let timed = Mutex(Timed())

    func begin(_ wakeup: Wakeup<Void>, for time: TimeAmount, on loop: any EventLoop) {
        let isAsleep = self.timed.withLock { timed in
            guard case .new = timed.state,
                // Fails only if the loop has ended; then the sleep ends at once.
                let timer = try? loop.scheduleCallback(in: time, handler: self)
            else { return false }
            timed = Timed(state: .asleep(wakeup), timer: timer)
            return true
        }
        if !isAsleep { wakeup.resume() }
    }

    func cancel() { self.finish()?.cancel() }

    func handleScheduledCallback(eventLoop: some EventLoop) { self.finish() }

    func didCancelScheduledCallback(eventLoop: some EventLoop) { self.finish() }

    /// - Returns: the timer, for a caller that ends the sleep before it fires.
    @discardableResult
    private func finish() -> NIOScheduledCallback? {
        let former = self.timed.withLock { timed in
            defer { timed = Timed(state: .over) }
            return timed
        }
        if case .asleep(let wakeup) = former.state { wakeup.resume() }
        return former.timer
    }
}
