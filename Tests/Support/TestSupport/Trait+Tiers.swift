package import Testing

extension Trait where Self == ConditionTrait {
    /// Marks a test or suite that computes for many seconds in a debug build.
    ///
    /// `cluster/test slow` runs it in the optimized build of cluster/builds/simulation.swift.
    package static var slow: Self { .enabled(if: Thoroughness.isFull, "needs TEST_TIER=full") }

    /// Marks a suite that asserts durations or memory, or fails if the machine stalls.
    ///
    /// `cluster/test soak` runs it if its name ends in `SoakTests`.
    package static var soak: Self { .enabled(if: Thoroughness.isSoak, "needs TEST_TIER=soak") }
}

extension Trait where Self == ExclusiveTrait {
    /// Marks a suite that uses real sockets, whose connections have timeouts.
    package static var sockets: Self { Self() }

    /// Marks a suite that uses the timers of the system.
    package static var timers: Self { Self() }
}
