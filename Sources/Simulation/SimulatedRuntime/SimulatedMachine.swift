package import Runtime
import Synchronization

/// One simulated machine: a disk, a key-value engine, and an environment that ends with a crash.
package final class SimulatedMachine: Sendable {
    private struct State {
        var life: Life
        var environment: Environment
        var visitors: [Int: @Sendable () -> Void] = [:]
        var visits = 0
        var crashes = 0
        var dataDisks: [SimulatedDisk] = []
    }

    package let name: String
    package let disk: SimulatedDisk
    package let engine: SimulatedEngine
    private let simulator: Simulator
    private let state: Mutex<State>
    private let failpoints = Failpoints()

    init(name: String, simulator: Simulator, disk: SimulatedDisk.Settings) {
        let life = Life(simulator)
        self.name = name
        self.simulator = simulator
        self.disk = SimulatedDisk(simulator, disk)
        self.engine = SimulatedEngine(simulator)
        var environment = simulator.environment(of: life, skewMicroseconds: 0)
        environment.onFailpoint = self.failpoints.callback
        self.state = Mutex(State(life: life, environment: environment))
    }

    /// The environment of the current life; ``restart(skewMicroseconds:)`` creates another one.
    package var environment: Environment { self.state.withLock { $0.environment } }

    /// Sets the handler of all failpoints on the machine, in all its lives; nil removes it.
    ///
    /// Tasks that run already call it from their next failpoint on.
    package func setFailpointHandler(_ handler: (@Sendable (Failpoint) async -> Void)?) {
        let handler = handler.map { Failpoints.Handler(call: $0) }
        self.failpoints.handler.withLock { $0 = handler }
    }

    /// The disks besides ``disk``, which has the data directory.
    package var dataDisks: [SimulatedDisk] { self.state.withLock { $0.dataDisks } }

    /// Adds empty disks of 4 GiB.
    package func addDisks(_ count: Int) {
        var settings = SimulatedDisk.Settings()
        settings.sizeBytes = 4 << 30
        let disks = (0..<count).map { _ in SimulatedDisk(self.simulator, settings) }
        self.state.withLock { $0.dataDisks += disks }
    }

    package var life: Life { self.state.withLock { $0.life } }

    package var isUp: Bool { self.life.isAlive }

    package var crashes: Int { self.state.withLock { $0.crashes } }

    /// Crashes the machine, as if its power failed.
    ///
    /// No task of this life ever resumes, and an arbitrary part of the unsynced writes survives, by the seed. Does
    /// nothing if the machine is down.
    package func crash() {
        guard self.isUp else { return }
        let visitors = self.state.withLock { state in
            state.life.end()
            state.crashes += 1
            defer { state.visitors = [:] }
            return state.visitors.sorted { $0.key < $1.key }.map(\.value)
        }
        self.disk.crash()
        for disk in self.dataDisks { disk.crash() }
        self.engine.crash()
        for leave in visitors { leave() }
    }

    /// Crashes the machine before the `count`-th job from now on runs.
    ///
    /// Each `await` that suspends is followed by a job.
    package func crash(beforeJob count: Int) {
        // If that job never comes, the action must not keep the machine in memory.
        self.life.interrupt(beforeJob: count) { [weak self] in self?.crash() }
    }

    /// Jobs of the present life that have become ready.
    package var jobs: Int { self.life.jobs }

    /// Stops all tasks of the machine for a while, as if it were suspended.
    ///
    /// Timers fire and messages arrive meanwhile; the tasks that they resume run afterwards.
    package func pause(for duration: Duration) {
        let life = self.life
        life.pause()
        self.simulator.after(duration) { life.resume(after: duration) }
    }

    /// Begins such a pause before the `count`-th job from now on runs.
    package func pause(for duration: Duration, beforeJob count: Int) {
        self.life.interrupt(beforeJob: count) { [weak self] in self?.pause(for: duration) }
    }

    /// Starts the machine again, with what its disk and its engine still have.
    ///
    /// - Precondition: it has crashed.
    package func restart(skewMicroseconds: Int64 = 0) {
        precondition(!self.isUp, "\(self.name) is running.")
        let life = Life(self.simulator)
        let environment = self.simulator.environment(of: life, skewMicroseconds: skewMicroseconds)
        self.state.withLock { state in
            state.life = life
            state.environment = environment
            state.environment.onFailpoint = self.failpoints.callback
        }
    }

    /// Runs `work` on the machine.
    ///
    /// - Returns: nil if it is down or crashes before the work is done.
    package func perform<Value: Sendable>(_ work: @escaping @Sendable () async -> Value) async -> Value? {
        guard self.isUp else { return nil }
        let life = self.life
        return await suspended { (wakeup: Wakeup<Value?>) in
            let end = Once { wakeup.resume(returning: $0) }
            let visit = self.state.withLock { state in
                state.visits += 1
                state.visitors[state.visits] = { end.call(nil) }
                return state.visits
            }
            life.run {
                let value = await work()
                self.state.withLock { $0.visitors[visit] = nil }
                end.call(value)
            }
        }
    }
}

/// Passes failpoints to the current handler.
///
/// Tasks keep the environment of their machine, and the handler keeps the whole run: removing it here breaks the
/// reference cycle.
private final class Failpoints: Sendable {
    /// A struct, since each read of a bare function in a `Mutex` would wrap it once more.
    struct Handler {
        let call: @Sendable (Failpoint) async -> Void
    }

    let handler = Mutex<Handler?>(nil)

    var callback: @Sendable (Failpoint) async -> Void {
        { failpoint in await self.handler.withLock { $0 }?.call(failpoint) }
    }
}

/// Calls a closure with the first value only.
final class Once<Value: Sendable>: Sendable {
    private let action: Mutex<(@Sendable (Value) -> Void)?>

    init(_ action: @escaping @Sendable (Value) -> Void) { self.action = Mutex(action) }

    /// True if this was the first value.
    @discardableResult
    func call(_ value: Value) -> Bool {
        let action = self.action.withLock { action in
            defer { action = nil }
            return action
        }
        action?(value)
        return action != nil
    }
}
