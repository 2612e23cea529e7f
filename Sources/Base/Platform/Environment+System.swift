package import Runtime

extension Environment {
    /// The environment of a real process.
    ///
    /// At the shutdown the caller waits for `background` to finish.
    package static func system(background: TaskBackground) -> Environment {
        Environment(time: SystemTime(), random: SystemRandom(), background: background, threads: WorkerThreads.shared)
    }
}
