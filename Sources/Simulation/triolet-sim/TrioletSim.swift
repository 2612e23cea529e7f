import ArgumentParser
import Glibc
import Runtime
import Simulation
import Synchronization

/// Runs simulated clusters and prints violations of their guarantees.
@main
struct TrioletSim: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "triolet-sim",
        abstract: "Simulate whole clusters deterministically, with faults drawn from a seed.",
        discussion: """
            With --seed, prints the events of one run; with --shrink, reduces a failing run to a \
            simpler one. With --seeds or --minutes, runs many seeds and prints a summary and all \
            violations. With --inject, injects a bug and expects a run to detect it; with \
            --mutations, does so for every bug.

            Exit codes: 0 success, 1 a violation was found (or an injected bug was not detected), \
            64 invalid arguments.
            """
    )

    /// From this many runs on, the summary counts each pair of features, and none may lack a run.
    private static let runsForAllPairs = 100

    @Option(help: "Run this seed and print its events.") var seed: UInt64?

    @Option(help: "Number of runs; with --mutations, the maximum for each bug (default 2000).") var seeds: UInt64?

    @Option(help: "First seed (default 1).") var from: UInt64?

    @Flag(help: "Start at a random seed and print it.") var fresh = false

    @Option(help: "Start runs for this many minutes.") var minutes: Double?

    @Option(help: "Number of concurrent runs.") var jobs = 1

    @Option(help: "Inject the bug with this name; an unknown name lists all.") var inject: String?

    @Flag(help: "With --inject: the same runs without the bug; there must be no violations.") var kept = false

    @Flag(help: "Change the layout in every run.") var layoutChanges = false

    @Flag(help: "Enable and suspend versioning in every run.") var versions = false

    @Flag(help: "Jobs on folders in every run.") var folderJobs = false

    @Flag(help: "A move from another store in every run.") var imports = false

    @Flag(help: "Writers that append to one object in every run.") var appends = false

    @Flag(help: "Subscriptions to webhooks in every run.") var events = false

    @Flag(help: "Replication to a second site in every run.") var replication = false

    @Flag(help: "Add a bucket that sends recovery points to a second cluster, and promote that.") var points = false

    @Flag(help: "Attacks on object lock in every run.") var locks = false

    @Flag(help: "Encryption, with a rotation of the cluster key, in every run.") var encryption = false

    @Flag(help: "Snapshots, rollbacks and forks in every run.") var snapshots = false

    @Flag(help: "Coded content in every run.") var coded = false

    @Flag(help: "Data disks in every run, one of which fails in most.") var disks = false

    @Flag(help: "Three zones with several nodes in every run.") var zones = false

    @Flag(help: "In every run, fail what the cluster allows, during long uploads and downloads.") var drills = false

    @Flag(help: "In every run, freeze nodes during writes whose clients then give up.") var abandonedWrites = false

    @Flag(help: "In every run, freeze the runner of each kind of job until after the job's end.") var frozenRunners =
        false

    @Flag(help: "Mostly renames in every run.") var renames = false

    @Flag(help: "Lost answers in every run: most writes are retried, through other nodes.") var retries = false

    @Flag(help: "Inject every bug, one at a time, and search for a run that detects it.") var mutations = false

    @Flag(help: "With --mutations: only bugs that a few runs detect.") var quick = false

    @Flag(help: "With --mutations: print a Markdown table with the command to replay each run.") var markdown = false

    @Flag(help: "With --seed: reduce a failing run to a simpler one.") var shrink = false

    @Flag(help: "Mostly copies, under continuous crashes, in longer runs.") var storm = false

    @Flag(help: "With --seeds and --minutes: print each seed before its run.") var verbose = false

    @Flag(help: "With --seed: print only violations and the summary.") var quiet = false

    @Flag(help: "Print balance and repair time of the placement for 10, 100 and 1,000 nodes.") var placement = false

    func validate() throws {
        #if INJECTED_BUGS
        guard self.inject == nil || self.bug != nil else {
            let names = InjectedBug.simulated.map { "\($0)" }.joined(separator: ", ")
            throw ValidationError("invalid --inject \(self.inject ?? "") (valid: \(names))")
        }
        #endif
        #if !INJECTED_BUGS
        guard self.inject == nil, !self.mutations else {
            throw ValidationError("this build has no injected bugs: build with TRIOLET_BUILD=simulation")
        }
        #endif
        if self.placement { return }
        let ways = [self.seed != nil, self.seeds != nil, self.minutes != nil].count { $0 }
        guard ways == 1 || (self.mutations && self.seed == nil && self.minutes == nil) else {
            throw ValidationError("expected one of --seed, --seeds and --minutes")
        }
        guard !self.shrink || self.seed != nil else {
            throw ValidationError("--shrink requires --seed")
        }
        guard !self.markdown || self.mutations else {
            throw ValidationError("--markdown requires --mutations")
        }
        guard (1...256).contains(self.jobs) else {
            throw ValidationError("invalid --jobs \(self.jobs) (valid: 1-256)")
        }
    }

    func run() async throws {
        if self.placement { return try self.studyPlacement() }
        if await self.hasFailures() { throw ExitCode(1) }
    }

    /// Executes the runs that the arguments ask for.
    private func hasFailures() async -> Bool {
        if let seed = self.seed { return self.shrink ? self.shrinkRun(seed) : self.runOne(seed) }
        #if INJECTED_BUGS
        if self.mutations { return await self.detectAll() }
        if let bug = self.bug, !self.kept { return await self.detect(bug) }
        #endif
        return await self.runMany()
    }

    func scenario(_ seed: UInt64) -> Scenario {
        var scenario = Scenario(seed: seed)
        if self.storm { scenario.copyStorm() }
        if self.layoutChanges { scenario.changeLayouts() }
        if self.versions { scenario.keepVersions() }
        if self.renames { scenario.rename() }
        if self.retries { scenario.retryWrites() }
        if self.folderJobs { scenario.hasJobs = true }
        if self.imports { scenario.hasImports = true }
        if self.appends { scenario.hasAppends = true }
        if self.events { scenario.hasEvents = true }
        if self.replication { scenario.replicates = true }
        if self.points { scenario.hasPoints = true }
        if self.locks { scenario.lockVersions() }
        if self.encryption { scenario.encrypts = true }
        if self.snapshots { scenario.takeSnapshots() }
        if self.coded { scenario.codeContent() }
        if self.disks { scenario.addDisks() }
        if self.zones { scenario.add(.zones) }
        if self.abandonedWrites { scenario.abandonWrites() }
        if self.frozenRunners { scenario.freezeRunners() }
        if self.drills {
            scenario.add(.longTransfers)
            scenario.drawDrills()
        }
        #if INJECTED_BUGS
        if let bug = self.bug { scenario.inject(bug) }
        if self.kept { scenario = scenario.withoutInjectedBug }
        #endif
        return scenario
    }

    /// Prints without buffering: the next run may crash the process.
    func printNow(_ line: String) {
        print(line)
        fflush(nil)
    }

    /// Runs one seed and prints its events.
    private func runOne(_ seed: UInt64) -> Bool {
        let report = World.run(self.scenario(seed))
        if !self.quiet {
            for line in report.events { print(line) }
        }
        for violation in report.violations { print("VIOLATION \(violation)") }
        print(report.summary)
        return report.violations.isEmpty == (self.inject != nil && !self.kept)
    }

    /// The first seed of many.
    private func firstSeed() -> UInt64 {
        guard self.fresh else { return self.from ?? 1 }
        // Unlikely to have run before, and short enough to type.
        let first = UInt64.random(in: 1_000_000..<1_000_000_000) * 1_000
        self.printNow("first seed \(first)")
        return first
    }

    private func runMany() async -> Bool {
        let total = Shared(RunTotal())
        let start = ContinuousClock().now
        let runner = SeedRunner(jobs: self.jobs, from: self.firstSeed(), seeds: self.seeds, minutes: self.minutes)
        await runner.run { seed in
            if self.verbose { self.printNow("seed \(seed)") }
            let report = World.run(self.scenario(seed))
            let sum = total.value.withLock { total in
                total.add(report)
                return total
            }
            for violation in report.violations { self.printNow("seed \(seed): \(violation)") }
            if !report.leakedObjects.isEmpty {
                self.printNow("seed \(seed) leaks memory: \(report.leakedObjects.joined(separator: ", "))")
            }
            if sum.runs % 100 == 0 { self.printNow("so far \(sum)") }
            return true
        }
        let elapsed = ContinuousClock().now - start
        let sum = total.current
        let countsPairs = sum.runs >= Self.runsForAllPairs && self.inject == nil
        if countsPairs { for line in sum.pairTable { print(line) } }
        print("\(sum), \(elapsed.components.seconds) s")
        guard !countsPairs || sum.runsOfRarestPair > 0 else {
            print("a pair of features has no run")
            return true
        }
        return sum.violations > 0
    }
}
